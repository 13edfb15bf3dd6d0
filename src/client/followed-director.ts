import type { DirectorCaller } from '../admin/index.js';
import { RpcError } from '../base/index.js';
import type { RegistryWatcher } from '../registry/index.js';
import type { CallOptions, MethodRef, NodeChannel } from '../rpc/index.js';
import type { CallEnvironment } from './calls/environment.js';
import { causedNoLoad } from './calls/retries.js';

/**
 * Sends calls to the director from which the client currently receives the registry. A call that certainly did not
 * reach a director is retried until its deadline, for example while the client fails over to another director, or when
 * its director rejects the call. It fails with `NOT_CONNECTED` if no director could be reached in that time.
 */
export class FollowedDirector implements DirectorCaller {
  private readonly watcher: RegistryWatcher;
  private readonly env: Pick<CallEnvironment, 'clock' | 'waiting'>;

  constructor(watcher: RegistryWatcher, env: Pick<CallEnvironment, 'clock' | 'waiting'>) {
    this.watcher = watcher;
    this.env = env;
  }

  unary(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    return this.call(method, input, mayRetry, options);
  }

  repeatable(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    return this.call(method, input, isLoss, options);
  }

  /** The stream may be retried as long as no reply has been delivered. */
  async *serverStream(method: MethodRef, input: unknown, options: CallOptions = {}): AsyncGenerator<unknown, void> {
    const deadlineMs = this.deadlineOf(options);
    let delivered = false;
    for (;;) {
      try {
        for await (const message of this.director().serverStream(
          method,
          input,
          this.attemptOptions(deadlineMs, options),
        )) {
          delivered = true;
          yield message;
        }
        return;
      } catch (thrown) {
        const error = RpcError.from(thrown);
        if (delivered || !mayRetry(error)) throw error;
        await this.pauseAfter(error, deadlineMs, options);
      }
    }
  }

  private async call(
    method: MethodRef,
    input: unknown,
    isWorthRetrying: (error: RpcError) => boolean,
    options: CallOptions = {},
  ): Promise<unknown> {
    const deadlineMs = this.deadlineOf(options);
    for (;;) {
      try {
        return await this.director().unary(method, input, this.attemptOptions(deadlineMs, options));
      } catch (thrown) {
        const error = RpcError.from(thrown);
        if (!isWorthRetrying(error)) throw error;
        await this.pauseAfter(error, deadlineMs, options);
      }
    }
  }

  private director(): NodeChannel {
    const { watcher } = this;
    if (watcher.closed.aborted) throw RpcError.of('CLOSED', 'the client was closed');
    // A director that has not sent the registry yet may be dead, and a call to it would be slow to fail.
    if (watcher.isConnected && watcher.director !== undefined) return watcher.director;
    const cause = watcher.lastError;
    const why = cause === undefined ? '' : `: ${cause.message}`;
    throw RpcError.of('NOT_CONNECTED', `no director can be reached at the moment${why}`, { cause });
  }

  /**
   * Resolves when the call may be sent again.
   *
   * @throws RpcError `error` when no time is left; `CANCELLED_BY_CALLER`, `CLOSED`
   */
  private async pauseAfter(error: RpcError, deadlineMs: number, { signal }: CallOptions): Promise<void> {
    const { clock, waiting } = this.env;
    if (clock.nowMs() + PAUSE_MS >= deadlineMs) throw error;
    const signals = signal === undefined ? [] : [signal];
    await new Promise<void>((resolve, reject) => {
      waiting.wait({ pauseMs: PAUSE_MS, deadlineMs, signals }, (ended) =>
        ended === undefined ? resolve() : reject(ended),
      );
    });
  }

  private deadlineOf({ timeoutMs = WAIT_MS }: CallOptions): number {
    return timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.env.clock.nowMs() + timeoutMs;
  }

  /**
   * Returns the options with the time that is left until the deadline. A call without `timeoutMs` keeps the channel's
   * default timeout; the deadline then only limits how long it waits for a director.
   */
  private attemptOptions(deadlineMs: number, options: CallOptions): CallOptions {
    if (options.timeoutMs === undefined || options.timeoutMs === 0) return options;
    return { ...options, timeoutMs: Math.max(1, deadlineMs - this.env.clock.nowMs()) };
  }
}

/** Whether the call certainly was not executed and another director, or the same one later, may accept it. */
function mayRetry(error: RpcError): boolean {
  return error.retryable && !error.maybeExecuted && (causedNoLoad(error) || error.reason === 'CONNECTION_LOST');
}

/** Whether the call or its reply was lost, along with the director or the leader that it forwarded to. */
function isLoss(error: RpcError): boolean {
  const { reason, retryable } = error;
  return retryable && (causedNoLoad(error) || reason === 'CONNECTION_LOST' || reason === 'PROPOSAL_UNKNOWN');
}

/** The time between two attempts. */
const PAUSE_MS = 50;
/** How long a call without `timeoutMs` waits for a director. */
const WAIT_MS = 60_000;
