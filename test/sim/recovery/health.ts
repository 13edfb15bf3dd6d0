import type { MeteredCluster } from './metered-cluster.js';

export interface Recovery {
  /** The time until the cluster became healthy and stayed so; `Infinity` if it did not. */
  readonly afterMs: number;
  /** The last sign that it was unhealthy. */
  readonly symptom: string | undefined;
}

/**
 * Runs a cluster until it has been healthy for `stableMs`, or is still unhealthy after `maxMs`. A healthy cluster has a
 * leader, all workers are registered, the leader and the client list them, and no call or write fails.
 */
export async function awaitHealth(cluster: MeteredCluster, stableMs: number, maxMs: number): Promise<Recovery> {
  const { clock, client } = cluster;
  const startMs = clock.nowMs();
  let unhealthyMs = startMs;
  let symptom: string | undefined;
  const note = (atMs: number, cause: string | undefined): void => {
    if (cause === undefined || atMs < unhealthyMs) return;
    unhealthyMs = atMs;
    symptom = cause;
  };
  while (clock.nowMs() - unhealthyMs < stableMs) {
    const known = client.failures.length;
    await cluster.run(CHECK_MS);
    for (const { startedMs, cause } of client.failures.slice(known)) note(startedMs, cause);
    note(clock.nowMs(), symptomOf(cluster));
    if (unhealthyMs - startMs > maxMs) return { afterMs: Number.POSITIVE_INFINITY, symptom };
  }
  return { afterMs: unhealthyMs - startMs, symptom };
}

export function registeredWorkers({ workers }: MeteredCluster): number {
  return workers.filter(({ worker }) => worker?.registered).length;
}

function symptomOf(cluster: MeteredCluster): string | undefined {
  const { leader, workers, client } = cluster;
  if (leader?.director === undefined) return 'there is no leader';
  const counts = {
    registered: registeredWorkers(cluster),
    'listed by the leader': leader.director.workers().length,
    'listed by the client': client.client?.workers().length ?? 0,
  };
  for (const [what, count] of Object.entries(counts)) {
    if (count !== workers.length) return `${count} of ${workers.length} workers are ${what}`;
  }
  return undefined;
}

const CHECK_MS = 250;
