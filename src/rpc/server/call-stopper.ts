import { type Clock, FixedQueue, type RpcError } from '../../base/index.js';

/**
 * Stops the calls of connections that have ended. A client can leave thousands of them at once, and to stop one takes a tenth of
 * a millisecond with all that its handler does then. So each turn of the event loop stops some of them.
 */
export class CallStopper {
  private readonly clock: Clock;
  private readonly waiting = new FixedQueue<StoppedCalls>();
  /** How many more calls may be stopped in this turn. */
  private left = CALLS_PER_TURN;
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  stop(calls: Iterable<StoppableCall>, error: RpcError): void {
    this.waiting.push({ calls: [...calls], at: 0, error });
    this.proceed();
  }

  private proceed(): void {
    for (let next = this.waiting.peek(); next !== undefined; next = this.waiting.peek()) {
      while (next.at < next.calls.length) {
        if (this.left === 0) return;
        this.left -= 1;
        this.schedule();
        const call = next.calls[next.at];
        next.at += 1;
        call?.stop(next.error);
      }
      this.waiting.shift();
    }
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.clock.setTimer(0, this.beginTurn, { unref: true });
  }

  private readonly beginTurn = (): void => {
    this.isScheduled = false;
    this.left = CALLS_PER_TURN;
    this.proceed();
  };
}

/** A call that a deadline, a cancellation or the end of the connection can stop. */
export interface StoppableCall {
  readonly deadlineMs: number;
  /** The permission without which the call may not go on. `undefined` for calls that may finish without it. */
  readonly lastingRight?: string | undefined;
  stop(error: RpcError): void;
}

interface StoppedCalls {
  readonly calls: readonly StoppableCall[];
  at: number;
  readonly error: RpcError;
}

const CALLS_PER_TURN = 50;
