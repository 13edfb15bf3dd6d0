import { setTimeout as wait } from 'node:timers/promises';
import { checkLoad, checkShares } from './checks.js';
import type { DemoCluster } from './demo-cluster.js';
import { Load } from './load.js';
import { count, duration, type Screen, shares } from './screen.js';
import { Terms } from './term-service.js';

/** Number of concurrent calls. */
export const CONCURRENCY = 64;

/** Makes as many calls as the cluster can answer, for `durationMs`. */
export async function putLoad(cluster: DemoCluster, durationMs: number, screen: Screen): Promise<void> {
  screen.print(`${CONCURRENCY} calls of ${PAYLOAD_BYTES} bytes in flight for ${duration(durationMs)}`);
  const load = startLoad(cluster);
  const startMs = performance.now();
  /**
   * Samples from the last second. A plain line is printed once a second, so it shows the rate since the previous line.
   */
  const marks = [{ elapsedMs: 0, answered: 0 }];
  for (let elapsedMs = 0; elapsedMs < durationMs;) {
    await wait(Math.min(PROGRESS_MS, durationMs - elapsedMs));
    elapsedMs = performance.now() - startMs;
    marks.push({ elapsedMs, answered: load.answered });
    if (marks.length > 1_000 / PROGRESS_MS + 1) marks.shift();
    const [first = { elapsedMs: 0, answered: 0 }] = marks;
    const rate = ((load.answered - first.answered) / (elapsedMs - first.elapsedMs)) * 1000;
    screen.progress(`${(elapsedMs / 1000).toFixed(1)} s: ${count(rate)} calls/s`);
  }
  const figures = await load.stop();

  const { calls, elapsedMs, p50Ms, p90Ms, p99Ms, p999Ms } = figures;
  screen.print(`${count(calls)} calls in ${duration(elapsedMs)}: ${count((calls / elapsedMs) * 1000)} calls/s`);
  screen.print(
    `latency p50 ${duration(p50Ms)}, p90 ${duration(p90Ms)}, p99 ${duration(p99Ms)}, p99.9 ${duration(p999Ms)}`,
  );
  const byWorker = cluster.byWorker(load.answers);
  screen.print(`calls by worker: ${shares(byWorker)}`);
  const known = [...byWorker.values()].reduce((sum, value) => sum + value, 0);
  const why = checkLoad({ ...figures, foreign: calls - known }) ?? checkShares('calls', byWorker);
  if (why !== undefined) throw new Error(why);
}

/** Starts the load that several steps of the demo use. */
export function startLoad({ client }: DemoCluster): Load {
  const { who } = client.service(Terms);
  const payload = Buffer.alloc(PAYLOAD_BYTES, 'x');
  return new Load(() => who(payload, { timeoutMs: CALL_TIMEOUT_MS }), CONCURRENCY);
}

const PAYLOAD_BYTES = 64;
/** Long enough to notice that a worker is dead, and to call another one. */
const CALL_TIMEOUT_MS = 60_000;
const PROGRESS_MS = 250;
