import { DeadlineHeap } from '../base/index.js';
import { clearTimeout, performance, setImmediate, setTimeout } from '../system/index.js';

/**
 * Runs functions after a delay that is accurate to about 0.1 ms while the event loop is not busy. `setTimeout` takes
 * whole milliseconds and may be 1 ms late, which is too much for measurements over a simulated path of 20 ms.
 *
 * The queue sets a timer for all but the last millisecond, and then polls the time with `setImmediate`. The event loop
 * stays responsive, but the polling uses CPU: two consecutive delays of 10 ms take 20.2 ms (p50) and 20.3 ms (p90), at
 * 21 % of a core.
 */
export class PreciseQueue {
  private readonly due = new DeadlineHeap<() => void>();
  private timer: NodeJS.Timeout | undefined;
  private timerAtMs = Number.POSITIVE_INFINITY;
  private isPolling = false;
  private closed = false;
  private readonly pollingMs: number;

  /** @param isExact false to use timers only, which may be a millisecond or two late but cost nothing */
  constructor(isExact = true) {
    this.pollingMs = isExact ? POLLING_MS : 0;
  }

  /** Calls `action` after `delayMs`, or immediately when `delayMs` is 0 or less. */
  run(delayMs: number, action: () => void): void {
    if (this.closed) return;
    if (delayMs <= 0) {
      action();
    } else {
      this.due.add(performance.now() + delayMs, action);
      this.arm();
    }
  }

  /** Drops all functions that have not run yet. */
  close(): void {
    this.closed = true;
    this.due.clear();
    clearTimeout(this.timer);
  }

  private arm(): void {
    const nextMs = this.due.nextMs();
    if (this.isPolling || nextMs >= this.timerAtMs || nextMs === Number.POSITIVE_INFINITY) return;
    clearTimeout(this.timer);
    this.timerAtMs = Number.POSITIVE_INFINITY;
    const restMs = nextMs - performance.now() - this.pollingMs;
    const waitMs = this.pollingMs > 0 ? Math.floor(restMs) : Math.ceil(restMs);
    if (waitMs < 1) {
      this.poll();
    } else {
      this.timerAtMs = nextMs;
      this.timer = setTimeout(this.onTimer, waitMs);
    }
  }

  private readonly onTimer = (): void => {
    this.timerAtMs = Number.POSITIVE_INFINITY;
    this.poll();
  };

  private poll(): void {
    this.isPolling = true;
    setImmediate(this.onPoll);
  }

  private readonly onPoll = (): void => {
    this.isPolling = false;
    while (this.due.nextMs() <= performance.now()) this.due.pop()?.value();
    if (this.due.size > 0 && !this.isPolling) this.arm();
  };
}

/** The last part of each delay, which is spent polling. A timer may be late by this much. */
const POLLING_MS = 1;
