/**
 * Decides whether a failed attempt is retried, and after what delay. Callers only choose where the next attempt goes.
 */
import { REASONS, type RpcReason } from './errors/error-table.js';
import { type FailedAttempt, RpcError } from './errors/errors.js';
import type { Clock } from './time/clock.js';
import { pause } from './time/waiting.js';

export interface RetryPolicy {
  /** Maximum number of attempts, including the first. Default: as many as fit before the deadline. */
  readonly attemptsMax?: number | undefined;
  readonly backoff: BackoffOptions;
  /** Each retry takes a token from it. Default: none. */
  readonly budget?: { withdraw(): boolean } | undefined;
  readonly exceptions?: RetryExceptions | undefined;
}

/** Reasons that count as transient (true) or as final (false), whatever the error table says. */
export type RetryExceptions = Readonly<Partial<Record<RpcReason, boolean>>>;

/** Whether a later attempt may succeed without intervention. A full disk, for example, is not transient. */
export function isTransient({ reason, retryable }: RpcError, exceptions?: RetryExceptions): boolean {
  return exceptions?.[reason] ?? (retryable && REASONS[reason].passing !== 'no');
}

/** The attempts of one operation under a {@link RetryPolicy}. */
export class Attempts {
  /** Whether a failed attempt may have been executed. */
  maybeExecuted = false;
  private readonly policy: RetryPolicy;
  private readonly deadlineMs: number;
  private retries = 0;
  /** Attempts that were started alongside another one. */
  private extras = 0;
  private failures = 0;
  private readonly listed: FailedAttempt[] = [];

  /** @param deadlineMs the clock time after which no attempt starts */
  constructor(policy: RetryPolicy, deadlineMs: number) {
    this.policy = policy;
    this.deadlineMs = deadlineMs;
  }

  /** Records a failed attempt. `node` is where it was sent, if that varies. */
  failed({ reason, message, maybeExecuted }: RpcError, node?: string): void {
    this.maybeExecuted ||= maybeExecuted;
    this.failures += 1;
    // The first ones and the latest are kept.
    this.listed[Math.min(this.listed.length, LISTED_MAX - 1)] = { node, reason, message, maybeExecuted };
  }

  /**
   * Decides whether another attempt follows `error`, and counts it if so. `overBudget` means that only the retry budget
   * prevents it.
   *
   * @param isRepeatable whether the operation is idempotent
   * @param cost `free` takes no token; `unlimited` may also exceed `attemptsMax`
   */
  retry(error: RpcError, isRepeatable: boolean, cost: RetryCost = 'token'): 'yes' | 'no' | 'overBudget' {
    const { exceptions, budget } = this.policy;
    if (!isTransient(error, exceptions) || (error.maybeExecuted && !isRepeatable)) return 'no';
    if (cost !== 'unlimited' && !this.hasLeft) return 'no';
    if (cost === 'token' && budget?.withdraw() === false) return 'overBudget';
    this.retries += 1;
    return 'yes';
  }

  /** Whether `attemptsMax` allows one more attempt. */
  get hasLeft(): boolean {
    return 1 + this.retries + this.extras < (this.policy.attemptsMax ?? Number.POSITIVE_INFINITY);
  }

  get hasRetried(): boolean {
    return this.retries > 0;
  }

  /** Counts an attempt alongside a running one (1), or uncounts one that cost the peer nothing (-1). */
  countExtra(by: 1 | -1): void {
    this.extras += by;
  }

  /**
   * The pause before the retry that was last allowed; `undefined` when it would outlast the deadline.
   *
   * @param random uniform in [0, 1)
   */
  pauseMs(error: RpcError, nowMs: number, random: number): number | undefined {
    const backoff = backoffMs(this.policy.backoff, Math.max(0, this.retries - 1), random);
    const pauseMs = Math.max(error.retryAfterMs ?? 0, backoff);
    return nowMs + pauseMs < this.deadlineMs ? pauseMs : undefined;
  }

  /**
   * Returns the error with which the operation ends. After several attempts it lists them. A handler's message is
   * unchanged.
   */
  outcome(error: RpcError): RpcError {
    if (this.failures < 2) return this.maybeExecuted ? error.asMaybeExecuted() : error;
    const names = this.listed.map(({ node, reason }) => (node === undefined ? reason : `${reason} at ${node}`));
    if (this.failures > names.length) names.splice(-1, 0, '...');
    const list = error.reason === 'APPLICATION' ? '' : ` (${this.failures} attempts: ${names.join(', ')})`;
    const maybeExecuted = error.maybeExecuted || this.maybeExecuted;
    return error.copy({ maybeExecuted, attempts: [...this.listed] }, error.message + list);
  }
}

type RetryCost = 'token' | 'free' | 'unlimited';

/**
 * Calls `attempt` until it succeeds, fails for a reason that is not transient, or has no time left. Then it throws the last error.
 * Use it only for idempotent work, because an attempt with an unknown result is retried too.
 *
 * @param deadlineMs clock time
 * @param attempt is called with the remaining time in milliseconds
 */
export async function retryTransient<T>(
  clock: Clock,
  deadlineMs: number,
  attempt: (leftMs: number) => Promise<T>,
): Promise<T> {
  const attempts = new Attempts(STEADY, deadlineMs);
  for (;;) {
    try {
      return await attempt(deadlineMs - clock.nowMs());
    } catch (thrown) {
      const error = RpcError.from(thrown);
      const pauseMs = attempts.retry(error, true) === 'yes' ? attempts.pauseMs(error, clock.nowMs(), 1) : undefined;
      if (pauseMs === undefined) throw error;
      await pause(clock, pauseMs);
    }
  }
}

export interface BackoffOptions {
  /**
   * Upper bound of the first delay. With a smaller value, retries come sooner and add more load to a recovering peer.
   */
  readonly baseMs: number;
  /** Upper bound of all delays. */
  readonly maxMs: number;
  /**
   * The factor by which the limit of the pause grows with every attempt. Default 2.
   *
   * @deprecated Tune `baseMs` and `maxMs` instead.
   */
  readonly factor?: number | undefined;
}

/**
 * Exponential backoff with jitter. Its limit starts at `baseMs` and grows by `factor` with every attempt, up to
 * `maxMs`. The pause is chosen at random between half the limit and the limit, so that nodes that failed together do
 * not retry together.
 *
 * @param attempt 0 for the pause after the first failure
 * @param random uniform in [0, 1)
 */
export function backoffMs(options: BackoffOptions, attempt: number, random: number): number {
  const bound = Math.min(options.maxMs, options.baseMs * (options.factor ?? 2) ** attempt);
  return bound / 2 + (bound / 2) * random;
}

const STEADY: RetryPolicy = { backoff: { baseMs: 100, maxMs: 100 } };
const LISTED_MAX = 10;
