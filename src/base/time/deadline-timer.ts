import type { Clock, Timer } from './clock.js';

/**
 * One timer for all deadlines of a connection or a protocol core. `fireBy` rearms it only for an earlier deadline. A
 * call that ends in time, or an election that every heartbeat postpones, therefore needs no new timer.
 */
export class DeadlineTimer {
  private readonly clock: Clock;
  private readonly onDue: (nowMs: number) => void;
  private timer: Timer | undefined;
  private armedForMs = Number.POSITIVE_INFINITY;

  /** `onDue` may be called although nothing is due any more. It schedules the next call with `fireBy` or `fireAt`. */
  constructor(clock: Clock, onDue: (nowMs: number) => void) {
    this.clock = clock;
    this.onDue = onDue;
  }

  /** Calls `onDue` at `deadlineMs` or earlier. `Infinity` has no effect. Pass `nowMs` if the clock was read already. */
  fireBy(deadlineMs: number, nowMs?: number): void {
    if (deadlineMs >= this.armedForMs) return;
    this.timer?.cancel();
    this.armedForMs = deadlineMs;
    const delayMs = Math.max(0, deadlineMs - (nowMs ?? this.clock.nowMs()));
    this.timer = this.clock.setTimer(delayMs, this.fire, { unref: true });
  }

  /**
   * Calls `onDue` at `deadlineMs` and at most 1 ms earlier. `Infinity` stops the timer. Use this for deadlines that rarely
   * change, because a new timer then costs less than a spurious wakeup.
   */
  fireAt(deadlineMs: number, nowMs?: number): void {
    if (deadlineMs > this.armedForMs + SLACK_MS) this.stop();
    this.fireBy(deadlineMs, nowMs);
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.armedForMs = Number.POSITIVE_INFINITY;
  }

  private readonly fire = (): void => {
    this.timer = undefined;
    this.armedForMs = Number.POSITIVE_INFINITY;
    this.onDue(this.clock.nowMs());
  };
}

/** A deadline that is postponed by at most this time keeps its timer. */
const SLACK_MS = 1;
