import {
  type ChainExpiry,
  type Clock,
  certificateName,
  chainExpiry,
  formatDuration,
  issuerAdvice,
  type Logger,
  type Timer,
} from '../base/index.js';
import { certificateDateMs } from '../system/index.js';
import type { NodeEndpoint } from '../transport/index.js';

export interface ExpiryWarningsOptions {
  /** The expiry of the node's chain. It changes when the files are replaced. */
  readonly expiry: () => ChainExpiry;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Logs a warning 30, 7 and 1 days before the earliest expiry in the node's chain, and an error once that has passed.
 * Returns a function that stops the checks.
 */
export function startExpiryWarnings({ expiry, clock, logger }: ExpiryWarningsOptions): () => void {
  let timer: Timer | undefined;
  /** The certificate at the last check, and how many thresholds of {@link STEPS_MS} had passed. */
  let warned = { name: '', notAfterMs: 0, steps: 0 };
  const check = (): void => {
    const { notAfterMs, issuer } = expiry();
    const name = certificateName(issuer);
    const leftMs = notAfterMs - certificateDateMs(clock);
    const steps = STEPS_MS.filter((stepMs) => leftMs <= stepMs).length;
    if (steps > (warned.name === name && warned.notAfterMs === notAfterMs ? warned.steps : 0)) {
      const when = leftMs <= 0 ? 'has expired' : `expires in ${formatDuration(leftMs)}`;
      const todo = issuer === undefined ? 'replace its files' : issuerAdvice(issuer);
      const notAfter = new Date(notAfterMs).toISOString();
      logger[leftMs <= 0 ? 'error' : 'warn']({ notAfter }, `${name} of this node ${when}: ${todo}`);
    }
    warned = { name, notAfterMs, steps };
    // The error belongs next to the first failures in the log.
    timer = clock.setTimer(leftMs > 0 ? Math.min(leftMs, CHECK_MS) : CHECK_MS, check, { unref: true });
  };
  check();
  return () => timer?.cancel();
}

const DAY_MS = 86_400_000;
const STEPS_MS = [30 * DAY_MS, 7 * DAY_MS, DAY_MS, 0];
const CHECK_MS = 600_000;

/** The reason why a node of any role is not ready when its certificate or one of its CAs has expired; otherwise `undefined`. */
export function certificateProblem({
  endpoint,
  clock,
}: {
  readonly endpoint: Pick<NodeEndpoint, 'identity' | 'issuerExpiry'>;
  readonly clock: Clock;
}): string | undefined {
  const { notAfterMs, issuer } = chainExpiry(
    endpoint.identity?.notAfterMs ?? Number.POSITIVE_INFINITY,
    endpoint.issuerExpiry,
  );
  if (certificateDateMs(clock) <= notAfterMs) return undefined;
  return `${certificateName(issuer)} expired at ${new Date(notAfterMs).toISOString()}`;
}
