import type { Child } from '../../harness/child.js';
import { type LoadOptions, type LoadResult, mergeLoads } from '../../harness/load.js';
import type { BenchCluster } from './bench-cluster.js';

/**
 * Makes processes call the workers concurrently. Returns their load, and the CPU time of all workers after the warm-up.
 *
 * @param method a request of the processes that emits an event when its warm-up is over
 */
export async function loadWorkers(
  cluster: Pick<BenchCluster, 'sumOfWorkers'>,
  processes: readonly Pick<Child, 'request'>[],
  method: string,
  job: LoadOptions,
): Promise<{ readonly load: LoadResult; readonly workersCpuUs: number }> {
  let beforeUs: Promise<number> | undefined;
  const onMeasuring = (): void => {
    beforeUs ??= cluster.sumOfWorkers('cpu');
  };
  const loads = await Promise.all(processes.map((each) => each.request<LoadResult>(method, job, onMeasuring)));
  if (beforeUs === undefined) throw new Error(`expected: ${method} reports the end of its warm-up`);
  return { load: mergeLoads(loads), workersCpuUs: (await cluster.sumOfWorkers('cpu')) - (await beforeUs) };
}
