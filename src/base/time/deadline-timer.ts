import type { Clock, Timer } from './clock.js';

/**
 * One timer for all deadlines of a connection or a protocol core. `fireBy` rearms it only for an earlier deadline. A
 * call that ends in time, or an election that every heartbeat postpones, therefore needs no new timer.
 */
export class DeadlineTimer {
  private readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>;
  private readonly onDue: (nowMs: number, dueMs: number) => void;
  private readonly options: { readonly unref: boolean };
  private timer: Timer | undefined;
  private armedForMs = Number.POSITIVE_INFINITY;
  /** When the timer should fire: its deadline, or the time at which it was armed if that was later. */
  private expectedMs = 0;

  /**
   * `onDue` may be called although nothing is due any more. It schedules the next call with `fireBy` or `fireAt`.
   * `dueMs` is when the timer should have fired.
   */
  constructor(clock: DeadlineTimer['clock'], onDue: (nowMs: number, dueMs: number) => void, options = { unref: true }) {
    this.clock = clock;
    this.options = options;
    this.onDue = onDue;
  }

  /** Calls `onDue` at `deadlineMs` or earlier. `Infinity` has no effect. Pass `nowMs` if the clock was read already. */
  fireBy(deadlineMs: number, nowMs?: number): void {
    if (deadlineMs >= this.armedForMs) return;
    this.timer?.cancel();
    this.armedForMs = deadlineMs;
    const startMs = nowMs ?? this.clock.nowMs();
    this.expectedMs = Math.max(startMs, deadlineMs);
    this.timer = this.clock.setTimer(this.expectedMs - startMs, this.fire, this.options);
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

  protected expire(nowMs: number, dueMs: number): void {
    this.onDue(nowMs, dueMs);
  }

  private readonly fire = (): void => {
    this.timer = undefined;
    this.armedForMs = Number.POSITIVE_INFINITY;
    this.expire(this.clock.nowMs(), this.expectedMs);
  };
}

/** A deadline that is postponed by at most this time keeps its timer. */
const SLACK_MS = 1;
