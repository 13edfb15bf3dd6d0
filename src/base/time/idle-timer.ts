import { type Clock, LIVENESS_TIMER } from './clock.js';
import { DeadlineTimer } from './deadline-timer.js';

/**
 * Fires once if it is not restarted within a timeout, for example because the peer is silent.
 *
 * It also detects that this process was paused, by a long task or a suspended machine. Data that arrived during the
 * pause is still unread, so the timer then waits for at least half of the timeout again.
 */
export class IdleTimer {
  private readonly clock: Clock;
  private readonly onTimeout: (sinceMs: number) => void;
  private readonly lastActivityMs: (() => number) | undefined;
  private readonly timer: DeadlineTimer;
  private timeoutMs: number;
  private restartedMs: number;
  private nextCheckMs = 0;

  /**
   * Starts the timer. `onTimeout` gets the time of the last restart.
   *
   * @param lastActivityMs returns the time of the last activity that also counts as a restart; polled a few times per
   * timeout
   */
  constructor(clock: Clock, timeoutMs: number, onTimeout: (sinceMs: number) => void, lastActivityMs?: () => number) {
    this.clock = clock;
    this.timeoutMs = timeoutMs;
    this.onTimeout = onTimeout;
    this.lastActivityMs = lastActivityMs;
    this.restartedMs = clock.nowMs();
    this.timer = new DeadlineTimer(clock, (nowMs) => this.check(nowMs), LIVENESS_TIMER);
    this.schedule(this.restartedMs);
  }

  /** Changes the timeout; it counts from the last restart. */
  setTimeoutMs(timeoutMs: number): void {
    if (timeoutMs === this.timeoutMs) return;
    this.timeoutMs = timeoutMs;
    this.schedule(this.clock.nowMs());
  }

  /** Starts the timeout again. This only reads the clock, and sets no timer. */
  restart(): void {
    this.restartedMs = this.clock.nowMs();
  }

  stop(): void {
    this.timer.stop();
  }

  private check(nowMs: number): void {
    if (this.lastActivityMs !== undefined) this.restartedMs = Math.max(this.restartedMs, this.lastActivityMs());
    const isLate = nowMs - this.nextCheckMs > this.timeoutMs / CHECKS_PER_TIMEOUT;
    if (isLate) this.restartedMs = Math.max(this.restartedMs, nowMs - this.timeoutMs / 2);
    // `schedule` computes the same sum. A subtraction could round differently, and the timer would fire in an endless loop.
    if (nowMs < this.restartedMs + this.timeoutMs) this.schedule(nowMs);
    else this.onTimeout(this.restartedMs);
  }

  private schedule(nowMs: number): void {
    const endMs = this.restartedMs + this.timeoutMs;
    // A fraction of a tiny timeout could be lost to floating-point rounding.
    this.nextCheckMs = Math.min(endMs, nowMs + Math.max(1, this.timeoutMs / CHECKS_PER_TIMEOUT));
    this.timer.fireAt(this.nextCheckMs, nowMs);
  }
}

/** With a single check at the end of the timeout, a pause that ended shortly before it would go undetected. */
const CHECKS_PER_TIMEOUT = 4;
