import type { Director } from '../../../src/director/index.js';
import type { Implementation } from '../../../src/rpc/index.js';
import { listSchedules, type ScheduleStatus } from '../../../src/schedule/index.js';
import { SCHEDULE_PERMISSIONS } from '../../../src/schedule/state.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

/** A simulated cluster whose workers may schedule jobs. */
export async function scheduledCluster(seed: string, directorCount = 1, rights = SCHEDULE_PERMISSIONS) {
  const cluster = new SimulatedCluster(seed);
  const directors: Director[] = await cluster.directors(directorCount);
  const operator = cluster.client('operator');
  const grant = (granted: readonly string[]) => cluster.run(operator.admin.setAccess('worker:*', granted));
  await grant(rights);
  let count = 0;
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
      const worker = cluster.worker(`w${++count}`, [job(sleep)]);
      return worker;
    },
    kill(node: object) {
      cluster.kill(node);
      cluster.process(node).kill();
    },
    status: async () => (await cluster.run(listSchedules(operator.metadata)))[0] as ScheduleStatus,
    /** Seconds since the simulation began. */
    secondOf: (date: Date | number) => (Number(date) - Date.UTC(2026, 0, 1)) / 1_000,
    until: (second: number) => cluster.clock.advance(second * 1_000 - (cluster.clock.wallMs() - Date.UTC(2026, 0, 1))),
  };
}
