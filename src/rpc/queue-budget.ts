import { RpcError, type WaitLimit, withoutStackTraces } from '../base/index.js';

/**
 * The caller's side of `queueTimeoutMs`. It ends every wait of a call until the request is sent. After that, only the server
 * knows whether the handler has started, so its `QueueTimer` gets the rest.
 */
export class QueueBudget implements WaitLimit {
  /** For the retries of a call whose handler may have started. */
  static readonly UNLIMITED = new QueueBudget('', 0, 0);
  private readonly method: string;
  /** 0 for no limit, which overrides that of the server's definition. */
  private readonly limitMs: number;
  private readonly startedAtMs: number;
  readonly endMs: number;

  constructor(method: string, limitMs: number, startedAtMs: number) {
    this.method = method;
    this.limitMs = limitMs;
    this.startedAtMs = startedAtMs;
    this.endMs = startedAtMs + (limitMs || Number.POSITIVE_INFINITY);
  }

  /** The value of {@link QUEUE_HEADER}. */
  header(nowMs: number): string {
    if (this.limitMs === 0) return '0/0';
    return `${Math.floor(nowMs - this.startedAtMs)}/${this.limitMs}`;
  }

  /** Whether so little is left that ordinary jitter on the way to the handler could use it up. */
  isNearlySpent(nowMs: number): boolean {
    return this.endMs - nowMs < RESERVE_SHARE * this.limitMs;
  }

  /** @param cause what the call has waited for. An error from a server has no `cause`. */
  error(cause: RpcError | string): RpcError {
    return queueTimeoutError(this.method, this.limitMs, typeof cause === 'string' ? cause : cause.message, cause);
  }
}

/** Tells a server with the feature `queue-timeout` how long a call has waited, and its limit, as in `250/1000`. */
export const QUEUE_HEADER = 'flotilla-queue-budget';

/** The error of a call that has waited for longer than its `queueTimeoutMs`. */
export function queueTimeoutError(method: string, limitMs: number, why: string, cause?: unknown): RpcError {
  const message = `${method} could not start within ${limitMs} ms (queueTimeoutMs): ${why}`;
  const options = { retryAfterMs: RETRY_AFTER_MS, details: { limit: 'queueTimeout' }, cause };
  return withoutStackTraces(() => RpcError.of('OVERLOADED', message, options));
}

const RETRY_AFTER_MS = 1_000;
/** While newer calls wait, a call with less of its limit left fails, because it could expire on its way to a slot. */
const RESERVE_SHARE = 0.1;
