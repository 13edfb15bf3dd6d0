import { setTimeout as sleep } from 'node:timers/promises';
import { machineMs } from '../../harness/child.js';
import type { DefaultCluster } from './default-cluster.js';
import { Health } from './health.js';
import { StatusLine } from './status-line.js';

/**
 * Waits until the cluster has been healthy for `stableMs`. Resolves to the `machineMs` at which that period began, or to
 * `undefined` if none began within the limit, which is a collapse.
 */
export async function untilHealthy(
  cluster: DefaultCluster,
  stableMs: number,
  show: (step: string) => void,
): Promise<number | undefined> {
  const startMs = machineMs();
  const health = new Health(startMs);
  const status = new StatusLine(cluster);
  await status.next();
  let shownAtMs = startMs;
  for (;;) {
    await sleep(CHECK_INTERVAL_MS);
    const nowMs = machineMs();
    health.update(cluster.state(), nowMs);
    const { healthySinceMs, problem } = health;
    if (healthySinceMs !== undefined && nowMs - healthySinceMs >= stableMs) return healthySinceMs;
    if ((healthySinceMs ?? nowMs) - startMs > LIMIT_MS) {
      const cause = problem ?? 'a lease was lost or a request failed';
      process.stderr.write(`\nCOLLAPSE: not healthy within ${LIMIT_MS / 1_000} s: ${cause}\n`);
      return undefined;
    }
    if (nowMs - shownAtMs >= STATUS_INTERVAL_MS) {
      shownAtMs = nowMs;
      show(`${problem ?? 'healthy'}; ${await status.next()}`);
    }
  }
}

/** On two slow cores, 100 processes need a minute or two just to load their modules. */
const LIMIT_MS = 300_000;
const CHECK_INTERVAL_MS = 100;
const STATUS_INTERVAL_MS = 5_000;
