import { expect } from 'chai';
import type { Job } from '../../../src/jobs/index.js';
import { jobCluster, outcomesOf, type Task } from './job-cluster.js';

export const ENDLESS: Task = { ms: 1e9 };
/** No worker serves its child. */
export const WAITING_PARENT: Task = { children: [{}], childMethod: 'other.work' };

/** A job whose id is `poison`, with or without a number, crashes its worker after `crashMs`. A supervisor starts the next. */
export async function supervised(crashMs: () => number, workerCount = 1, directorCount = 1) {
  const sim = await jobCluster('crashes', directorCount);
  const { cluster, run } = sim;
  await run(sim.operator.admin.setAccess('worker:*', ['call:*']));
  const start = () => sim.start(1 + sim.directors.indexOf(sim.leader()!));
  const workers = new Set(Array.from({ length: workerCount }, start));
  let crashes = 0;
  function crash(worker: ReturnType<typeof start>): void {
    if (!workers.delete(worker)) return;
    crashes += 1;
    sim.kill(worker);
    workers.add(start());
  }
  sim.hooks.onRun = ({ id, worker }) => {
    if (/^poison\d*$/.test(id)) cluster.clock.setTimer(crashMs(), () => crash(worker));
  };
  await sim.advance(1_000);
  const running = () => sim.runs.filter(({ worker, hasEnded }) => workers.has(worker) && !hasEnded).length;
  return {
    ...sim,
    crashes: () => crashes,
    crashAll() {
      for (const worker of [...workers]) crash(worker);
    },
    async untilRunning(count: number, limitMs = 60_000) {
      for (let leftMs = limitMs; leftMs > 0 && running() < count; leftMs -= 500) await sim.advance(500);
      expect(running()).to.be.at.least(count);
    },
    async expectInterrupted(job: Job) {
      expect(await cluster.run(outcomesOf([job]), 3_600_000)).to.deep.equal(['JOB_INTERRUPTED']);
    },
  };
}
