import { registeredWorkers } from './health.js';
import type { Host } from './host.js';
import type { Dial, MeteredCluster } from './metered-cluster.js';

/** Counts handshakes by who dials whom. `worker>director quic 9/12` means that 9 of 12 have completed. */
export function describeDials(dials: readonly Dial[]): string {
  const kinds = [...new Set(dials.map(({ kind }) => kind))].sort();
  const counts = kinds.map((kind) => {
    const started = dials.filter((dial) => dial.kind === kind);
    const completed = started.filter(({ hasCompleted }) => hasCompleted());
    return `${kind} ${completed.length}/${started.length}`;
  });
  return counts.join(', ') || 'none';
}

/** Prints what has happened in each interval of a run. */
export function printTimeline(cluster: MeteredCluster, print: (line: string) => void): void {
  const { clock, directors, workers, client, dials } = cluster;
  const directorMeters = directors.map((director) => startMeter([director]));
  const workerMeter = startMeter(workers);
  const before = { dials: dials.length, failures: client.failures.length };
  clock.setTimer(INTERVAL_MS, () => {
    const facts = [
      `leader ${cluster.leader?.id ?? 'none'}`,
      `registered ${registeredWorkers(cluster)}`,
      `failed requests ${client.failures.length - before.failures}`,
      `millicores ${directorMeters.map((read) => read()).join(' ')} and ${workerMeter()}`,
      `handshakes ${describeDials(dials.slice(before.dials))}`,
    ];
    print(`${clock.nowMs()} ms: ${facts.join('; ')}`);
    printTimeline(cluster, print);
  });
}

/** Returns a function that gives the millicores of the hosts at the end of the interval. */
function startMeter(hosts: readonly Host[]): () => number {
  const meters = hosts.map((host) => host.startMeter());
  return () => Math.round(1_000 * meters.reduce((sum, read) => sum + read(), 0));
}

const INTERVAL_MS = 2_500;
