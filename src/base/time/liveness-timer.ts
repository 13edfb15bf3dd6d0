import { LIVENESS_TIMER, type Timer } from './clock.js';
import { DeadlineTimer } from './deadline-timer.js';
import { type ProcessClock, type ProcessHealth, processHealth } from './process-health.js';

/**
 * A timer for deadlines by which a peer must have answered. After a pause of this process, timers run before sockets are
 * read, so the answer may have arrived in time and be unread. If the timer was due in a pause, it therefore waits for
 * {@link READ_GRACE_MS} first. It does so only once, or a process that is always late would never notice a dead peer.
 *
 * The timer does not keep the process alive.
 */
export class LivenessTimer extends DeadlineTimer {
  /** When the last grace period began. */
  resumedMs = Number.NEGATIVE_INFINITY;
  private readonly health: ProcessHealth;
  private isInGrace = false;

  constructor(clock: ProcessClock, onDue: (nowMs: number) => void, options: { unref: boolean } = LIVENESS_TIMER) {
    const health = processHealth(clock);
    super(health, onDue, options);
    this.health = health;
  }

  protected override expire(nowMs: number, dueMs: number): void {
    if (!this.isInGrace && this.health.pausedSince(dueMs) > 0) this.resumedMs = nowMs;
    // The owner may have rearmed the timer for a deadline that has passed, which must not shorten the grace period.
    const graceEndMs = this.resumedMs + READ_GRACE_MS;
    this.isInGrace = nowMs < graceEndMs;
    if (this.isInGrace) this.fireBy(graceEndMs, nowMs);
    else super.expire(nowMs, dueMs);
  }
}

/** A {@link LivenessTimer} for a single timeout. It can still be cancelled during the grace period. */
export function setLivenessTimer(clock: ProcessClock, delayMs: number, onTimeout: () => void): Timer {
  const nowMs = clock.nowMs();
  const timer = new LivenessTimer(clock, onTimeout);
  timer.fireBy(nowMs + delayMs, nowMs);
  return { cancel: () => timer.stop() };
}

/** Time to read the input that has arrived during a pause. */
export const READ_GRACE_MS = 5;
