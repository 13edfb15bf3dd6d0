import { type Clock, LIVENESS_TIMER } from './clock.js';
import { DeadlineTimer } from './deadline-timer.js';
import { type ProcessHealth, processHealth } from './process-health.js';

/**
 * Fires once if it is not restarted within a timeout, for example because the peer is silent.
 *
 * After a long pause of this process, it waits for at least half of the timeout again. That is longer than a
 * `LivenessTimer` waits, because the peer may have been paused too.
 */
export class IdleTimer {
  private readonly health: ProcessHealth;
  private readonly onTimeout: (sinceMs: number) => void;
  private readonly lastActivityMs: (() => number) | undefined;
  private readonly timer: DeadlineTimer;
  private timeoutMs: number;
  private restartedMs: number;

  /**
   * Starts the timer. `onTimeout` gets the time of the last restart.
   *
   * @param lastActivityMs returns the time of the last activity that also counts as a restart; polled a few times per
   * timeout
   */
  constructor(clock: Clock, timeoutMs: number, onTimeout: (sinceMs: number) => void, lastActivityMs?: () => number) {
    this.health = processHealth(clock);
    this.timeoutMs = timeoutMs;
    this.onTimeout = onTimeout;
    this.lastActivityMs = lastActivityMs;
    this.restartedMs = clock.nowMs();
    this.timer = new DeadlineTimer(this.health, (nowMs, dueMs) => this.check(nowMs, dueMs), LIVENESS_TIMER);
    this.schedule(this.restartedMs);
  }

  /** Changes the timeout; it counts from the last restart. */
  setTimeoutMs(timeoutMs: number): void {
    if (timeoutMs === this.timeoutMs) return;
    this.timeoutMs = timeoutMs;
    this.schedule(this.health.nowMs());
  }

  /** Starts the timeout again. This only reads the clock, and sets no timer. */
  restart(): void {
    this.restartedMs = this.health.nowMs();
  }

  stop(): void {
    this.timer.stop();
  }

  private check(nowMs: number, dueMs: number): void {
    if (this.lastActivityMs !== undefined) this.restartedMs = Math.max(this.restartedMs, this.lastActivityMs());
    const hasMissedCheck = this.health.pausedSince(dueMs) > this.timeoutMs / CHECKS_PER_TIMEOUT;
    if (hasMissedCheck) this.restartedMs = Math.max(this.restartedMs, nowMs - this.timeoutMs / 2);
    // `schedule` computes the same sum. A subtraction could round differently, and the timer would fire in an endless loop.
    if (nowMs < this.restartedMs + this.timeoutMs) this.schedule(nowMs);
    else this.onTimeout(this.restartedMs);
  }

  private schedule(nowMs: number): void {
    const endMs = this.restartedMs + this.timeoutMs;
    // A fraction of a tiny timeout could be lost to floating-point rounding.
    const nextCheckMs = Math.min(endMs, nowMs + Math.max(1, this.timeoutMs / CHECKS_PER_TIMEOUT));
    this.timer.fireAt(nextCheckMs, nowMs);
  }
}

/** With a single check at the end of the timeout, a pause that ended shortly before it would go undetected. */
const CHECKS_PER_TIMEOUT = 4;
