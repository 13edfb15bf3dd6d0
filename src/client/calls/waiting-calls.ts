import { type Attempts, type Clock, RpcError, type Wait as Watch } from '../../base/index.js';
import { type CallOptions, type QueueBudget, watchSignals } from '../../rpc/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';

/** What a call waits for: the end of a pause, or an event. */
export interface Wait {
  readonly pauseMs?: number;
  /** Arranges for `wake` to be called at the event, perhaps immediately. The returned function is called when the wait ends. */
  subscribe?(wake: Wake): () => void;
  /** The call's error if its deadline passes during the wait. */
  explain(): RpcError;
}

/** Ends a wait with the worker for the next attempt, with the call's error, or with nothing if the call is to pick again. */
export type Wake = (outcome?: RemoteWorker | RpcError) => void;

/** The calls of a client that wait for anything before their next attempt. */
export class WaitingCalls {
  private readonly clock: Clock;
  private readonly watches = new Set<Watch>();
  private isClosed = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get size(): number {
    return this.watches.size;
  }

  /** Calls `resume` exactly once: when the wait is over, or with an error at the deadline, on cancellation or on `close`. */
  park(call: ParkedCall, wait: Wait, resume: Wake): void {
    const signal = watchSignals(call.options);
    let isOver = false;
    let watch: Watch | undefined;
    let unsubscribe: (() => void) | undefined;
    const end: Wake = (outcome) => {
      if (isOver) return;
      isOver = true;
      watch?.stop();
      if (watch !== undefined) this.watches.delete(watch);
      unsubscribe?.();
      resume(outcome);
    };
    if (!this.isClosed && signal?.aborted !== true) unsubscribe = wait.subscribe?.(end);
    if (isOver) {
      unsubscribe?.();
      return;
    }
    const options = { pauseMs: wait.pauseMs, signal, limit: call.queueBudget, timeoutError: () => wait.explain() };
    watch = call.attempts.wait(this.clock, options, end);
    if (this.isClosed) watch?.fail(closedError());
    else if (watch !== undefined) this.watches.add(watch);
  }

  /** Like {@link park}, as a promise of the error that ends the call, or of `undefined` if it may continue. */
  async pause(call: ParkedCall, wait: Wait): Promise<RpcError | undefined> {
    const outcome = await new Promise((resume) => this.park(call, wait, resume));
    return outcome instanceof RpcError ? outcome : undefined;
  }

  close(): void {
    this.isClosed = true;
    for (const watch of this.watches) watch.fail(closedError());
  }
}

interface ParkedCall {
  readonly attempts: Attempts;
  readonly queueBudget?: QueueBudget | undefined;
  readonly options: CallOptions | undefined;
}

export function closedError(): RpcError {
  return RpcError.of('CLOSED', 'the client was closed');
}

/** The error of a call whose deadline passes while it waits because of `cause`. */
export function waitTimeout(cause: RpcError): RpcError {
  return RpcError.of('DEADLINE', `the call timed out waiting for a worker: ${cause.message}`, { maybeExecuted: false });
}
