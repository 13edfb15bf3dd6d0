import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { ClusterClient } from '../../../src/client/index.js';
import { Metadata } from '../../../src/metadata/index.js';
import { pauseSchedule, type ScheduleOptions } from '../../../src/schedule/index.js';
import { planTakeover } from '../../../src/schedule/plan.js';
import { keysOf } from '../../../src/schedule/state.js';
import { intervalTimetable } from '../../../src/schedule/timetable.js';
import { replace, replaceGetter } from '../mutation.js';
import { simulateRestore } from './restore.js';
import { withJob } from './scheduled-cluster.js';

describe('a schedule in a new history', () => {
  /** Takes a backup at 15 s, and kills the director at 35 s. */
  async function afterOutage(options: Partial<ScheduleOptions> = {}, runMs = 0) {
    const sim = await withJob({ every: '10s', ...options } as ScheduleOptions, runMs);
    const warnings: unknown[] = [];
    sim.cluster.logger = { ...silentLogger, warn: (_: unknown, message?: string) => void warnings.push(message) };
    const worker = sim.start();
    await sim.until(15);
    const backup = await sim.cluster.backup(sim.operator);
    await sim.until(35);
    sim.kill(sim.directors[0]!);
    return { ...sim, worker, backup, warnings };
  }

  const CASES: readonly (readonly [Partial<ScheduleOptions>, repeated: readonly string[], interrupted: number])[] = [
    [{}, [], 2],
    [{ missed: 'all' }, [], 2],
    [{ interrupted: 'retry' }, ['30/1'], 0],
    [{ interrupted: 'retry', missed: 'all' }, ['20/1', '30/1'], 0],
  ];
  for (const [options, repeated, interrupted] of CASES) {
    it(`repeats [${repeated}] of the occurrences since the backup with ${JSON.stringify(options)}`, async () => {
      const sim = await afterOutage(options);
      await sim.replaceDirector(sim.backup);
      await sim.until(55);
      expect(sim.runs).to.deep.equal(['10/1', '20/1', '30/1', ...repeated, '40/1', '50/1']);
      expect(sim.skipped('interrupted')).to.equal(interrupted);
      expect(sim.warnings).not.to.include('a schedule cannot run');
    });
  }

  it('repeats no occurrence on a worker that starts after the restore', async () => {
    const sim = await afterOutage();
    sim.kill(sim.worker);
    await sim.replaceDirector(sim.backup);
    sim.start();
    await sim.until(45);
    expect(sim.runs).to.deep.equal(['10/1', '20/1', '30/1', '40/1']);
  });

  for (const [revisions, skewMs] of Object.entries({ higher: 0, lower: -86_400_000 })) {
    it(`continues with the next occurrence in an empty store with ${revisions} revisions`, async () => {
      const sim = await afterOutage({ missed: 'all' });
      await sim.replaceDirector(undefined, skewMs);
      await sim.until(55);
      expect(sim.runs).to.deep.equal(['10/1', '20/1', '30/1', '40/1', '50/1']);
    });
  }

  it('aborts its run long before the lease would end, although the backup has its claim', async () => {
    const sim = await afterOutage({ leaseMs: '10m' }, 60_000);
    await sim.replaceDirector(sim.backup);
    await sim.until(45);
    expect(sim.aborts).to.deep.equal(['KV_LEASE_UNKNOWN']);
    expect(sim.runs).to.deep.equal(['10/1', '40/1']);
  });

  it('waits for the restored claim of a worker that is gone, and then runs what became due meanwhile', async () => {
    const sim = await afterOutage({}, 60_000);
    sim.kill(sim.worker);
    await sim.replaceDirector(sim.backup);
    sim.start();
    await sim.until(41);
    expect(sim.runs).to.deep.equal(['10/1']);
    await sim.until(49);
    expect(sim.runs).to.deep.equal(['10/1', '40/1']);
  });

  it('ends a pause that began after the backup', async () => {
    const sim = await withJob({ every: '10s' });
    sim.start();
    await sim.until(5);
    const backup = await sim.cluster.backup(sim.operator);
    await sim.cluster.run(pauseSchedule(sim.operator.metadata, 'job'));
    await sim.until(13);
    sim.kill(sim.directors[0]!);
    await sim.replaceDirector(backup);
    await sim.until(25);
    expect(sim.runs).to.deep.equal(['20/1']);
  });

  it('follows the timetable of its workers, and not that of the backup', async () => {
    const sim = await withJob({ every: '7s' });
    const former = sim.start();
    await sim.until(1);
    const backup = await sim.cluster.backup(sim.operator);
    sim.kill(former);
    sim.start({ every: '10s' });
    await sim.until(13);
    sim.kill(sim.directors[0]!);
    await sim.replaceDirector(backup);
    await sim.until(25);
    expect(sim.runs).to.deep.equal(['10/1', '20/1']);
  });

  it('settles on one timetable if the directors no longer name their cluster', async () => {
    const sim = await withJob({ every: '7s' });
    sim.start();
    await sim.until(1);
    const restore = replaceGetter(ClusterClient.prototype, 'clusterId', () => undefined);
    const changes = async () => (await sim.cluster.run(sim.operator.metadata.get(keysOf('job').state)))?.version;
    try {
      sim.start({ every: '8s' });
      await sim.until(2);
      sim.start({ every: '9s' });
      await sim.until(3);
      const before = await changes();
      await sim.until(5);
      expect(await changes()).to.equal(before);
    } finally {
      restore();
    }
  });

  it('does not claim an occurrence that it has found free in the former history', async () => {
    const sim = await withJob({ every: '10s' });
    const { cluster } = sim;
    const slow = await cluster.run(sim.start().client());
    const { lease } = Metadata.prototype;
    const restore = replace(Metadata.prototype, 'lease', async function (this: Metadata, ttlMs: number) {
      if (this === slow.metadata) await new Promise<void>((resolve) => cluster.clock.setTimer(7_000, resolve));
      return await lease.call(this, ttlMs);
    });
    try {
      await sim.until(5);
      const backup = await cluster.backup(sim.operator);
      await sim.until(11);
      const fast = sim.start();
      await sim.until(12);
      sim.kill(fast);
      sim.kill(sim.directors[0]!);
      await sim.replaceDirector(backup);
      await sim.until(19);
    } finally {
      restore();
    }
    expect(sim.runs).to.deep.equal(['10/1']);
  });

  it('skips the attempts that were given back, and never settles an earlier time', () => {
    const timetable = intervalTimetable(10);
    const policy = { timetable, missed: 'all', graceMs: 0, interrupted: 'skip' } as const;
    const returned = [{ scheduledAtMs: 20, attempt: 1 }];
    const former = { timetable: timetable.text, settledUntilMs: 30, returned, clusterId: 'former' };
    const { state, skipped } = planTakeover(former, policy, 'new', 25);
    expect(state).to.include({ clusterId: 'new', settledUntilMs: 30, returned: undefined });
    expect(skipped).to.deep.equal({ reason: 'interrupted', firstMs: 20, count: 1 });
  });

  for (const seed of [1, 2]) it(`keeps its invariants for seed ${seed}`, () => simulateRestore(seed));
});
