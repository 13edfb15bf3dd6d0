import { expect } from 'chai';
import { schedule } from '../../../src/schedule/index.js';
import { rejects } from '../../support/rejects.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { scheduledCluster } from './scheduled-cluster.js';

describe('the stored state of a job', () => {
  const KEY = 'flotilla/schedules/job/state';
  const captured = JSON.parse(readProjectFile('test/compat/formats/schedule-state-1.json'));

  it('is read in format 1, and its job continues after the last claimed occurrence', async () => {
    const { cluster, operator, start, status, until, secondOf } = await scheduledCluster('stored');
    await cluster.run(operator.metadata.put(KEY, { json: captured }));
    const { timetable, nextAtMs, lastRun, lastError } = captured;
    expect(await status()).to.deep.equal({ name: 'job', timetable, nextAtMs, lastRun, lastError });
    const runs: number[] = [];
    start(() => schedule('job', { every: '10s' }, ({ scheduledAt }) => runs.push(secondOf(scheduledAt))));
    await until(35);
    expect(runs).to.deep.equal([30]);
  });

  it('is left alone in a later format', async () => {
    const { cluster, operator, start, status, until } = await scheduledCluster('stored');
    await cluster.run(operator.metadata.put(KEY, { json: { format: 2 } }));
    start(() => schedule('job', { every: '1s' }, () => {}));
    await until(5);
    await rejects(status(), /has format 2, but this version reads format 1/);
  });
});
