import {
  type AbortSource,
  type Attempts,
  type Clock,
  RpcError,
  type Wait,
  type WaitOptions,
} from '../../base/index.js';

/**
 * Calls that back off before their next attempt or are in the queue. Each wait ends exactly once: the call continues,
 * its deadline passes, its caller cancels it, or the client is closed.
 */
export class WaitingCalls {
  private readonly clock: Clock;
  /** The waits, by the function that stops them. */
  private readonly waits = new Map<() => void, Wait>();
  private isClosed = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get size(): number {
    return this.waits.size;
  }

  /**
   * Runs {@link Attempts.wait}, and ends it when the client is closed. Returns a function that stops the wait, or
   * `undefined` when the call has failed immediately.
   */
  wait(
    attempts: Attempts,
    options: WaitOptions,
    done: (error: RpcError | undefined) => void,
  ): (() => void) | undefined {
    const stop = (): void => {
      this.waits.get(stop)?.stop();
      this.waits.delete(stop);
    };
    const wait = attempts.wait(this.clock, options, (error) => {
      this.waits.delete(stop);
      done(error);
    });
    if (this.isClosed) wait?.fail(closedError());
    if (this.isClosed || wait === undefined) return undefined;
    this.waits.set(stop, wait);
    return stop;
  }

  /** Like {@link wait}, as a promise of the error that ends the call, or of `undefined` if it may continue. */
  pause(attempts: Attempts, options: WaitOptions): Promise<RpcError | undefined> {
    return new Promise((done) => this.wait(attempts, options, done));
  }

  /** Like {@link wait} without a pause: the call waits until the returned function is called, or until it fails. */
  watch(
    attempts: Attempts,
    signal: AbortSource | undefined,
    timeoutError: () => RpcError,
    fail: (error: RpcError) => void,
  ): (() => void) | undefined {
    return this.wait(attempts, { signal, timeoutError }, (error) => fail(error as RpcError));
  }

  close(): void {
    this.isClosed = true;
    for (const wait of this.waits.values()) wait.fail(closedError());
  }
}

function closedError(): RpcError {
  return RpcError.of('CLOSED', 'the client was closed');
}

/** The error of a call whose deadline passes during a pause, if no failure explains it better. */
export function pauseTimeout(): RpcError {
  return RpcError.of('DEADLINE', 'the call timed out waiting for a worker', { maybeExecuted: false });
}
