import { type Clock, Denque, type RpcError } from '../../base/index.js';

/**
 * Stops the calls of closed connections. One client can leave thousands behind, and stopping one takes 0.1 ms including
 * its handler's cleanup, so the work is spread over event-loop iterations.
 */
export class CallStopper {
  private readonly clock: Clock;
  private readonly waiting = new Denque<StoppedCalls>();
  /** How many more calls may be stopped in this event-loop iteration. */
  private left = CALLS_PER_ITERATION;
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  stop(calls: Iterable<StoppableCall>, error: RpcError): void {
    this.waiting.push({ calls: [...calls], at: 0, error });
    this.proceed();
  }

  private proceed(): void {
    for (let next = this.waiting.peekFront(); next !== undefined; next = this.waiting.peekFront()) {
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
    this.clock.setTimer(0, this.beginIteration, { unref: true });
  }

  private readonly beginIteration = (): void => {
    this.isScheduled = false;
    this.left = CALLS_PER_ITERATION;
    this.proceed();
  };
}

/** A call that a deadline, a cancellation or the end of the connection can stop. */
export interface StoppableCall {
  readonly deadlineMs: number;
  /** @internal */
  readonly call?: CallState | undefined;
  /** The permission that the call needs to keep running. `undefined` for calls that may finish without it. */
  readonly streamPermission?: string | undefined;
  /** Whether a drain stops it instead of waiting for it. @internal */
  readonly isStoppedByDrain?: boolean;
  /** As in its method's definition. @internal */
  readonly isWatch?: boolean;
  /** Whether it is a stream of the application that can leave a retired connection now. @internal */
  readonly isMovable?: boolean;
  stop(error: RpcError): void;
}

interface CallState {
  readonly hasHandler: boolean;
  readonly served: { readonly name: string; readonly isWork: boolean };
}

interface StoppedCalls {
  readonly calls: readonly StoppableCall[];
  at: number;
  readonly error: RpcError;
}

const CALLS_PER_ITERATION = 50;
