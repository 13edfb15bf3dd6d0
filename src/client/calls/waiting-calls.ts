import { type AbortSource, type Clock, offAbort, onAbort, RpcError } from '../../base/index.js';

export interface PauseOptions {
  readonly pauseMs: number;
  /** The call's deadline on the clock; `Infinity` for none. */
  readonly deadlineMs: number;
  readonly signal: AbortSource | undefined;
  /** Returns the error for the deadline. Default: `DEADLINE`. */
  readonly timeoutError?: (() => RpcError) | undefined;
}

/**
 * Calls that back off before their next attempt or are in the queue. Each wait ends exactly once: the call continues,
 * its deadline passes, its caller cancels it, or the client is closed.
 */
export class WaitingCalls {
  private readonly clock: Clock;
  /** Ends each wait with an error. */
  private readonly waits = new Set<(error: RpcError) => void>();
  private isClosed = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get size(): number {
    return this.waits.size;
  }

  /**
   * Delays a call.
   *
   * @param done called once: with `undefined` if the call may continue, otherwise with the error that ends it
   */
  wait(options: PauseOptions, done: (error: RpcError | undefined) => void): void {
    const { pauseMs, deadlineMs, signal, timeoutError = pauseTimeout } = options;
    const stop = this.watch(deadlineMs, signal, timeoutError, (error) => {
      timer?.cancel();
      done(error);
    });
    const proceed = (): void => {
      stop?.();
      done(undefined);
    };
    const timer = stop === undefined ? undefined : this.clock.setTimer(pauseMs, proceed);
  }

  /**
   * Watches a call's deadline and signal until the returned function is called. Returns `undefined` when the call has
   * failed immediately.
   *
   * @param timeoutError creates the error for the deadline
   */
  watch(
    deadlineMs: number,
    signal: AbortSource | undefined,
    timeoutError: () => RpcError,
    fail: (error: RpcError) => void,
  ): (() => void) | undefined {
    if (this.isClosed || signal?.aborted === true) {
      fail(this.isClosed ? closedError() : abortError(signal?.reason));
      return undefined;
    }
    const stop = (): void => {
      this.waits.delete(end);
      timer?.cancel();
      offAbort(signal, cancel);
    };
    const end = (error: RpcError): void => {
      stop();
      fail(error);
    };
    const cancel = (): void => end(abortError(signal?.reason));
    const leftMs = Math.max(0, deadlineMs - this.clock.nowMs());
    const timer = Number.isFinite(leftMs) ? this.clock.setTimer(leftMs, () => end(timeoutError())) : undefined;
    this.waits.add(end);
    onAbort(signal, cancel);
    return stop;
  }

  close(): void {
    this.isClosed = true;
    for (const end of this.waits) end(closedError());
  }
}

function closedError(): RpcError {
  return RpcError.of('CLOSED', 'the client was closed');
}

function pauseTimeout(): RpcError {
  return RpcError.of('DEADLINE', 'the call timed out waiting for a worker', { maybeExecuted: false });
}

/** Returns the error of a waiting call whose signal was aborted. The reason may be the error of a handler's own call. */
function abortError(reason: unknown): RpcError {
  if (reason instanceof RpcError) return reason.maybeExecuted ? reason.copy({ maybeExecuted: false }) : reason;
  return RpcError.of('CANCELLED_BY_CALLER', 'the caller cancelled the call', { maybeExecuted: false, cause: reason });
}
