/**
 * Decides whether a failed attempt is retried, and after what delay. Callers only choose where the next attempt goes.
 */
import type { RpcReason } from './errors/error-table.js';
import {
  asOperationError,
  type FailedAttempt,
  isPublicReason,
  originOfThrown,
  RpcError,
  rowOf,
} from './errors/errors.js';
import { originOf, setOrigin } from './errors/origin.js';
import { type AbortSource, offAbort, onAbort } from './linked-signals.js';
import type { Random } from './random.js';
import type { Clock } from './time/clock.js';
import { pause } from './time/waiting.js';

export interface RetryPolicy {
  /** Maximum number of attempts, including the first. Default: as many as fit before the deadline. */
  readonly attemptsMax?: number | undefined;
  readonly backoff: BackoffOptions;
  /** Each retry takes a token from it. Default: none. */
  readonly budget?: { withdraw(): boolean } | undefined;
  readonly exceptions?: RetryExceptions | undefined;
  /** Restricts retries to some of the transient errors. Default: all. */
  readonly only?: ((error: RpcError) => boolean) | undefined;
  /** Whether the final error lists the failed attempts. Default true. */
  readonly listsAttempts?: boolean | undefined;
}

/** Reasons that count as transient (true) or as final (false), whatever the error table says. */
export type RetryExceptions = Readonly<Partial<Record<RpcReason, boolean>>>;

/** Whether a later attempt may succeed without intervention. A full disk, for example, is not transient. */
export function isTransient({ reason, retryable }: RpcError, exceptions?: RetryExceptions): boolean {
  return exceptions?.[reason] ?? (retryable && rowOf(reason).passing !== 'no');
}

/** The attempts of one operation under a {@link RetryPolicy}. */
export class Attempts {
  /** Whether a failed attempt may have been executed. */
  maybeExecuted = false;
  /** Whether the peer has rejected the operation as 0-RTT data. */
  private waitsForHandshake = false;
  private readonly policy: RetryPolicy;
  deadlineMs: number;
  private retries = 0;
  /** Attempts that were started alongside another one. */
  private extras = 0;
  private failures = 0;
  /** Failed attempts that may have been executed. */
  private executions = 0;
  private readonly failedAttempts: FailedAttempt[] = [];
  /** The error with which a {@link wait} has ended the operation. */
  private finalError: RpcError | undefined;

  /** @param deadlineMs the clock time after which no attempt starts */
  constructor(policy: RetryPolicy, deadlineMs: number) {
    this.policy = policy;
    this.deadlineMs = deadlineMs;
  }

  /** For an operation that waits, but leaves any retry to another layer. */
  static single(deadlineMs: number): Attempts {
    return new Attempts(NO_RETRY, deadlineMs);
  }

  /** Records a failed attempt. `node` is where it was sent, if that varies. */
  failed({ reason, message, maybeExecuted }: RpcError, node?: string): void {
    this.maybeExecuted ||= maybeExecuted;
    this.failures += 1;
    if (maybeExecuted) this.executions += 1;
    // The first ones and the latest are kept.
    this.failedAttempts[Math.min(this.failedAttempts.length, LISTED_MAX - 1)] = {
      node,
      reason,
      message,
      maybeExecuted,
    };
  }

  /**
   * Decides whether another attempt follows `error`, and counts it if so. `overBudget` means that only the retry budget
   * prevents it.
   *
   * @param isSafeToRetry whether the operation is idempotent
   * @param cost `free` takes no token; `unlimited` may also exceed `attemptsMax`; `uncounted` does not count towards it
   */
  retry(error: RpcError, isSafeToRetry: boolean, cost: RetryCost = 'token'): 'yes' | 'no' | 'overBudget' {
    const { exceptions, only, budget } = this.policy;
    if (!isTransient(error, exceptions) || (error.maybeExecuted && !isSafeToRetry)) return 'no';
    if (only?.(error) === false) return 'no';
    if (cost === 'uncounted') return 'yes';
    if (cost !== 'unlimited' && !this.hasLeft) return 'no';
    if (cost === 'token' && budget?.withdraw() === false) return 'overBudget';
    this.retries += 1;
    return 'yes';
  }

  /**
   * {@link retry} and {@link pauseMs} in one step. Returns `undefined` if no attempt follows.
   *
   * @param random the source of jitter. Default: no jitter.
   */
  retryDelayMs(
    error: RpcError,
    isIdempotent: boolean,
    nowMs: number,
    random?: Pick<Random, 'float'>,
  ): number | undefined {
    return this.retry(error, isIdempotent) === 'yes' ? this.pauseMs(error, nowMs, random?.float() ?? 1) : undefined;
  }

  /**
   * Whether to resend immediately, with {@link optionsFor}, because the caller considers the operation idempotent and
   * sent it as 0-RTT data, and the peer does not. This is true at most once, and uses no attempt.
   */
  resendsAfterHandshake({ reason }: RpcError): boolean {
    if (reason !== 'EARLY_DATA_REFUSED' || this.waitsForHandshake) return false;
    this.waitsForHandshake = true;
    return true;
  }

  /** Returns the call options for the next attempt. Only idempotent calls are sent before the handshake. */
  optionsFor<Options>(options: Options): Options {
    return this.waitsForHandshake ? { ...options, idempotent: false } : options;
  }

  /** Whether `attemptsMax` allows one more attempt. */
  get hasLeft(): boolean {
    return 1 + this.retries + this.extras < (this.policy.attemptsMax ?? Number.POSITIVE_INFINITY);
  }

  get hasRetried(): boolean {
    return this.retries > 0;
  }

  /** Stops counting the attempts so far towards `attemptsMax`. Their failures stay recorded. */
  resetCount(): void {
    this.retries = 0;
    this.extras = 0;
  }

  /**
   * Stops counting the earlier attempts that were certainly not executed. No attempt may be running.
   *
   * @param latest the error of the latest attempt, which {@link failed} has recorded
   */
  countOnlyExecuted(latest: RpcError): void {
    const earlier = this.executions - (latest.maybeExecuted ? 1 : 0);
    this.retries = Math.min(this.retries + this.extras, earlier);
    this.extras = 0;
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
   * Waits before an attempt, and watches the deadline and the signal meanwhile. Its timer keeps the process alive.
   *
   * @param done called at most once: with `undefined` after the pause, or with the operation's {@link outcome}
   * @returns `undefined` if the signal is already aborted, in which case `done` has been called
   */
  wait(clock: Clock, options: WaitOptions, done: (error: RpcError | undefined) => void): Wait | undefined {
    const { pauseMs = Number.POSITIVE_INFINITY, signal, limit } = options;
    const isLimited = limit !== undefined && limit.endMs < this.deadlineMs;
    const endMs = isLimited ? limit.endMs : this.deadlineMs;
    let isWaiting = true;
    const stop = (): void => {
      isWaiting = false;
      timer?.cancel();
      offAbort(signal, abort);
    };
    const fail = (error: RpcError): void => {
      if (!isWaiting) return;
      stop();
      this.finalError = this.outcome(error);
      done(this.finalError);
    };
    const abort = (): void => fail(abortError(signal as AbortSource, false));
    const onTimer = (): void => {
      // A timer can be late. An attempt without time left would only replace the cause with `DEADLINE`.
      if (pauseMs >= leftMs || endMs - clock.nowMs() < TIMER_RESOLUTION_MS) {
        const error = options.timeoutError();
        fail(isLimited ? limit.error(error) : error);
        return;
      }
      stop();
      done(undefined);
    };
    const leftMs = Math.max(0, endMs - clock.nowMs());
    const delayMs = Math.min(pauseMs, leftMs);
    const timer = Number.isFinite(delayMs) ? clock.setTimer(delayMs, onTimer) : undefined;
    if (signal?.aborted === true) {
      abort();
      return undefined;
    }
    onAbort(signal, abort);
    return { stop, fail };
  }

  /**
   * Returns the error with which the operation ends. After several attempts it lists them. A message that users may see
   * is unchanged, because the list names nodes.
   */
  outcome(error: RpcError): RpcError {
    if (error === this.finalError) return error;
    if (this.failures < 2 || this.policy.listsAttempts === false) {
      return this.maybeExecuted ? error.asMaybeExecuted() : error;
    }
    const names = this.failedAttempts.map(({ node, reason }) => (node === undefined ? reason : `${reason} at ${node}`));
    if (this.failures > names.length) names.splice(-1, 0, '...');
    const mayBeShown = isPublicReason(error.reason) || originOf(error) === 'handler';
    const list = mayBeShown ? '' : ` (${this.failures} attempts: ${names.join(', ')})`;
    const executed = this.maybeExecuted ? { maybeExecuted: true } : {};
    return error.copy({ ...executed, attempts: [...this.failedAttempts] }, error.message + list);
  }
}

export type RetryCost = 'token' | 'free' | 'unlimited' | 'uncounted';

export interface WaitOptions {
  /** Default: until the wait is stopped. */
  readonly pauseMs?: number | undefined;
  readonly signal: AbortSource | undefined;
  /** Returns the error for the deadline, which names what the operation has waited for. */
  readonly timeoutError: () => RpcError;
  readonly limit?: WaitLimit | undefined;
}

/** Ends a wait before the operation's deadline. */
export interface WaitLimit {
  readonly endMs: number;
  /** @param cause the error that the wait would have had at the deadline */
  error(cause: RpcError): RpcError;
}

/** A running {@link Attempts.wait}. Its methods do nothing once it has ended. */
export interface Wait {
  /** Ends the wait without calling `done`, because the operation continues. */
  stop(): void;
  /** Ends the operation, for example because its client is closed. */
  fail(error: RpcError): void;
}

/** The error of an aborted call. An abort reason that is an `RpcError`, such as a context's deadline, is kept. */
export function abortError({ reason: cause }: AbortSource, maybeExecuted: boolean): RpcError {
  if (cause instanceof RpcError) {
    const { code, message, reason, details } = cause;
    const error = new RpcError(code, message, { reason, details, maybeExecuted, cause });
    return asOperationError(setOrigin(error, originOfThrown(cause)));
  }
  return RpcError.of('CANCELLED_BY_CALLER', 'the caller cancelled the call', { maybeExecuted, cause });
}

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
  const attempts = new Attempts(CONSTANT_BACKOFF, deadlineMs);
  for (;;) {
    try {
      return await attempt(deadlineMs - clock.nowMs());
    } catch (thrown) {
      const error = RpcError.from(thrown);
      const pauseMs = attempts.retryDelayMs(error, true, clock.nowMs());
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
}

/**
 * Exponential backoff with jitter. Its limit starts at `baseMs` and doubles with every attempt, up to
 * `maxMs`. The pause is chosen at random between half the limit and the limit, so that nodes that failed together do
 * not retry together.
 *
 * @param attempt 0 for the pause after the first failure
 * @param random uniform in [0, 1)
 */
export function backoffMs(options: BackoffOptions, attempt: number, random: number): number {
  const bound = Math.min(options.maxMs, options.baseMs * 2 ** attempt);
  return bound / 2 + (bound / 2) * random;
}

/** Paces a background loop that retries without a limit, with the delays of {@link backoffMs}. */
export class Backoff {
  /** The number of waits since the last {@link reset}. */
  failures = 0;
  private readonly host: { readonly clock: Clock; readonly random: Random };
  private readonly options: BackoffOptions;

  constructor(host: Backoff['host'], options: BackoffOptions) {
    this.host = host;
    this.options = options;
  }

  /**
   * Counts a failure, and waits until the next attempt is due or `signal` is aborted. Does not keep the process alive.
   *
   * @param step how often the delay has grown; by default once for each earlier failure
   */
  wait(signal: AbortSignal, step = this.failures): Promise<void> {
    this.failures += 1;
    return pause(this.host.clock, backoffMs(this.options, step, this.host.random.float()), signal);
  }

  /** Call after a success, so that the next delay is the shortest. */
  reset(): void {
    this.failures = 0;
  }
}

const CONSTANT_BACKOFF: RetryPolicy = { backoff: { baseMs: 100, maxMs: 100 } };
const NO_RETRY: RetryPolicy = { attemptsMax: 1, backoff: { baseMs: 0, maxMs: 0 } };
const TIMER_RESOLUTION_MS = 1;
const LISTED_MAX = 10;
