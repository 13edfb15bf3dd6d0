/** The sides that measure durable jobs and schedules. */
import type { Burst } from '../../harness/burst.js';
import { Child } from '../../harness/child.js';
import { redisServer } from '../../harness/programs.js';
import { JobDeployment, measureStarts } from '../jobs/deployment.js';
import { type Side, Testbed } from './testbed.js';

/** A system of the jobs suite, as its client process. */
export function jobQueue(system: 'flotilla-3' | 'bullmq-fsync'): Testbed<Child> {
  const launch = async (cleanup: AsyncDisposableStack): Promise<Child> => {
    const deployment = cleanup.adopt(new JobDeployment(system), (started) => started.stop());
    await deployment.start();
    return deployment.client;
  };
  return new Testbed(launch, system === 'bullmq-fsync' ? redisServer : undefined);
}

export function awaitedJobs(testbed: Testbed<Child>, load: { items: number; callers: number }): Side {
  return testbed.side(async (client, { warmupMs, measureMs }) => {
    await client.request('echo', { ...load, durationMs: warmupMs });
    const { calls, elapsedMs } = await client.request<Burst>('echo', { ...load, durationMs: measureMs });
    return { opsPerS: (1_000 * calls) / elapsedMs };
  });
}

/** The pause before each job is long enough for all processes to become idle. */
export function jobStarts(testbed: Testbed<Child>): Side {
  return testbed.side(async (client, { warmupMs, smoke }) => {
    for (const endMs = performance.now() + warmupMs; performance.now() < endMs;) await client.request('startLatencyMs');
    const [p50] = await measureStarts(client, smoke ? 1 : 3, 600);
    return { p50Ms: p50?.value };
  });
}

/** 100 schedules of 1 s. The smoke size has 10 % of the schedules and workers. */
export function schedules(workers: number): Side {
  const testbed = new Testbed(async (cleanup, { entries, smoke }) => {
    const child = new Child(`schedules on ${workers} workers`, './schedules-process.js', import.meta.url);
    cleanup.defer(() => child.stop());
    const share = smoke ? 0.1 : 1;
    await child.request('start', { entry: entries.index, count: 100 * share, workers: Math.ceil(workers * share) });
    return child;
  });
  return testbed.side((child, { warmupMs, measureMs }) => child.request('measure', { warmupMs, measureMs }));
}
