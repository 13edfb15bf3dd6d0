import { expect } from 'chai';
import { resumeSchedule, schedule } from '../../../src/schedule/index.js';
import { rejects } from '../../support/rejects.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { scheduledCluster } from './scheduled-cluster.js';

describe('the stored state of a schedule', () => {
  const KEY = 'flotilla/schedules/job/state';
  const captured = JSON.parse(readProjectFile('test/compat/formats/schedule-state-1.json'));

  it('is read in format 1, and its schedule continues after the last claimed occurrence', async () => {
    const { cluster, operator, start, status, until, secondOf } = await scheduledCluster('stored');
    await cluster.run(operator.metadata.put(KEY, { json: captured }));
    const { timetable, nextAtMs, lastRun, lastError } = captured;
    expect(await status()).to.deep.equal({ name: 'job', timetable, nextAtMs, lastRun, lastError });
    const runs: number[] = [];
    start(() => schedule('job', { every: '10s' }, ({ scheduledAt }) => runs.push(secondOf(scheduledAt))));
    await until(35);
    expect(runs).to.deep.equal([30]);
  });

  it('is read in format 2, with its pause, its requested run and its earlier timetable', async () => {
    const { cluster, operator, start, until, secondOf } = await scheduledCluster('stored');
    await until(50);
    await cluster.run(operator.metadata.put(KEY, readProjectFile('test/compat/formats/schedule-state-2.json')));
    const runs: number[] = [];
    start(() =>
      schedule('job', { every: '25s', missed: 'all' }, ({ scheduledAt }) =>
        runs.push(Math.floor(secondOf(scheduledAt))),
      ),
    );
    await until(55);
    expect(runs).to.deep.equal([40]);
    await cluster.run(resumeSchedule(operator.metadata, 'job'));
    await until(60);
    expect(runs).to.deep.equal([40, 20, 30, 50]);
  });

  it('is read with the id of its cluster and the keys of its owners, whose leases a further worker awaits', async () => {
    const { cluster, operator, start, until, secondOf } = await scheduledCluster('stored');
    const keys: Record<string, string> = JSON.parse(readProjectFile('test/compat/formats/schedule-keys-2.json'));
    await until(35);
    const { metadata } = operator;
    const [claim, owners] = await cluster.run(Promise.all([metadata.lease(60_000), metadata.lease(60_000)]));
    for (const [key, value] of Object.entries(keys)) {
      const lease = key.endsWith('/claim') ? claim : owners;
      await cluster.run(metadata.put(key, value, key === KEY ? {} : { lease }));
    }
    const runs: number[] = [];
    start(() =>
      schedule('job', { every: '10s', missed: 'all' }, ({ scheduledAt }) => runs.push(secondOf(scheduledAt))),
    );
    await cluster.run(claim.revoke());
    await until(55);
    expect(runs).to.deep.equal([]);
    await cluster.run(owners.revoke());
    await until(58);
    // The occurrence at 30 s may have run in the captured cluster.
    expect(runs).to.deep.equal([40, 50]);
  });

  it('is left alone in a later format', async () => {
    const { cluster, operator, start, status, until } = await scheduledCluster('stored');
    await cluster.run(operator.metadata.put(KEY, { json: { format: 3 } }));
    start(() => schedule('job', { every: '1s' }, () => {}));
    await until(5);
    await rejects(status(), /has format 3, but this version reads format 2/);
  });
});
