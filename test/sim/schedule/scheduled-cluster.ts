import type { Director } from '../../../src/director/index.js';
import type { Implementation } from '../../../src/rpc/index.js';
import { listSchedules, type ScheduleOptions, type ScheduleStatus, schedule } from '../../../src/schedule/index.js';
import { SCHEDULE_PERMISSIONS } from '../../../src/schedule/state.js';
import type { Worker } from '../../../src/worker/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

/** A simulated cluster whose workers may run schedules. */
export async function scheduledCluster(seed: string, directorCount = 1, rights = SCHEDULE_PERMISSIONS) {
  const cluster = new SimulatedCluster(seed);
  const directors: Director[] = await cluster.directors(directorCount);
  const operator = cluster.client('operator');
  const grant = (granted: readonly string[]) => cluster.run(operator.admin.setAccess('worker:*', granted));
  await grant(rights);
  const workers: Worker[] = [];
  return {
    cluster,
    directors,
    operator,
    grant,
    /** `job` receives a sleep function that uses the clock of the new worker's process. */
    start(job: (sleep: (ms: number, signal?: AbortSignal) => Promise<void>) => Implementation) {
      const sleep = (ms: number, signal?: AbortSignal) =>
        new Promise<void>((resolve, reject) => {
          cluster.process(worker).setTimer(ms, resolve);
          signal?.addEventListener('abort', () => reject(signal.reason));
        });
      const worker = cluster.worker(`w${workers.length + 1}`, [job(sleep)]);
      workers.push(worker);
      return worker;
    },
    /** The occurrences that all workers together have counted as skipped. */
    skipped: (reason: 'missed' | 'interrupted') =>
      workers
        .flatMap((worker) => worker.metrics().find(({ name }) => name === 'schedule_skipped_total')?.samples ?? [])
        .reduce((sum, { labels, value }) => sum + (labels?.reason === reason ? value : 0), 0),
    kill(node: object) {
      cluster.kill(node);
      cluster.process(node).kill();
    },
    /** Starts a director in place of the only one, which was killed: from a backup, or empty and with its wall clock set by `skewMs`. */
    async replaceDirector(backup?: readonly Uint8Array[], skewMs = 0) {
      const director = await (backup === undefined ? cluster.founder(1, 1) : cluster.restored(backup));
      cluster.process(director).jumpWallClock(skewMs);
      directors[0] = director;
      await cluster.run(director.begin());
      if (backup === undefined) await cluster.run(cluster.client('operator').admin.setAccess('worker:*', rights));
    },
    status: async () => (await cluster.run(listSchedules(operator.metadata)))[0] as ScheduleStatus,
    /** Seconds since the simulation began. */
    secondOf: (date: Date | number) => (Number(date) - Date.UTC(2026, 0, 1)) / 1_000,
    until: (second: number) => cluster.clock.advance(second * 1_000 - (cluster.clock.wallMs() - Date.UTC(2026, 0, 1))),
  };
}

/** A cluster whose schedule takes `runMs`, and the runs as "occurrence/attempt". */
export async function withJob(options: ScheduleOptions, runMs = 0, rights = SCHEDULE_PERMISSIONS) {
  const sim = await scheduledCluster('schedule', 1, rights);
  const runs: string[] = [];
  const aborts: string[] = [];
  const start = (own = options) =>
    sim.start((sleep) =>
      schedule('job', own, async ({ scheduledAt, attempt, signal }) => {
        runs.push(`${Math.floor(sim.secondOf(scheduledAt))}/${attempt}`);
        signal.addEventListener('abort', () => aborts.push(signal.reason.reason));
        await sleep(runMs, signal);
      }),
    );
  return { ...sim, runs, aborts, start, plain: sim.start };
}
