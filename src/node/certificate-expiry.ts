import { type Clock, formatDuration, type Logger, type Timer } from '../base/index.js';
import { certificateDateMs } from '../system/index.js';
import type { Endpoint } from '../transport/index.js';

export interface ExpiryWarningsOptions {
  /**
   * The expiry of the node's certificate, in milliseconds since the epoch. It changes when the certificate is replaced.
   */
  readonly notAfterMs: () => number | undefined;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Logs a warning 30, 7 and 1 days before the node's certificate expires, and an error once it has. Returns a function
 * that stops the checks.
 */
export function startExpiryWarnings({ notAfterMs, clock, logger }: ExpiryWarningsOptions): () => void {
  let timer: Timer | undefined;
  /** The expiry time at the last check, and how many thresholds of {@link STEPS_MS} had passed. */
  let warned = { endMs: 0, steps: 0 };
  const check = (): void => {
    const endMs = notAfterMs();
    if (endMs !== undefined) {
      const leftMs = endMs - certificateDateMs(clock);
      const steps = STEPS_MS.filter((stepMs) => leftMs <= stepMs).length;
      if (steps > (warned.endMs === endMs ? warned.steps : 0)) {
        const when = leftMs <= 0 ? 'has expired' : `expires in ${formatDuration(leftMs)}`;
        const notAfter = new Date(endMs).toISOString();
        logger[leftMs <= 0 ? 'error' : 'warn']({ notAfter }, `the certificate of this node ${when}: replace its files`);
      }
      warned = { endMs, steps };
    }
    timer = clock.setTimer(CHECK_MS, check, { unref: true });
  };
  check();
  return () => timer?.cancel();
}

const DAY_MS = 86_400_000;
const STEPS_MS = [30 * DAY_MS, 7 * DAY_MS, DAY_MS, 0];
const CHECK_MS = 600_000;

/** The reason why a node of any role is not ready when its certificate has expired; otherwise `undefined`. */
export function certificateProblem({
  endpoint,
  clock,
}: {
  readonly endpoint: Pick<Endpoint, 'identity'>;
  readonly clock: Clock;
}): string | undefined {
  const notAfterMs = endpoint.identity?.notAfterMs ?? Number.POSITIVE_INFINITY;
  return certificateDateMs(clock) <= notAfterMs
    ? undefined
    : `the certificate expired at ${new Date(notAfterMs).toISOString()}`;
}
