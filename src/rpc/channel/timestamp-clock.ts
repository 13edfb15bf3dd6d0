import type { Clock } from '../../base/index.js';

/**
 * The clock for the timestamps of calls, from which the server estimates how long a request has waited. The monotonic clock
 * stops while the machine is suspended, which would make every later request seem late. The wall clock shows for how long, and
 * that time is added.
 *
 * Suppose that the wall clock was only set. A request with a corrected timestamp could overtake an earlier one, which would then
 * seem late by the whole step. So calls have no timestamp for a while, and the correction applies only after that.
 */
export class TimestampClock {
  private readonly clock: Clock;
  /** The wall clock minus the monotonic clock, at the latest call. */
  private skewMs: number;
  private correctionMs = 0;
  private pendingMs = 0;
  private settledMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.clock = clock;
    const nowMs = clock.nowMs();
    this.skewMs = clock.wallMs() - nowMs;
  }

  /** The timestamp of a call that is sent at `nowMs`, or `NaN` if it must have none. */
  ofCall(nowMs: number): number {
    const wallMs = this.clock.wallMs();
    if (wallMs - nowMs - this.skewMs > JUMP_MS_MIN) this.onJump(wallMs);
    this.skewMs = wallMs - nowMs;
    return nowMs < this.settledMs ? Number.NaN : this.at(nowMs);
  }

  /** The reading at a time of the monotonic clock. */
  at(nowMs: number): number {
    if (this.pendingMs > 0 && nowMs >= this.settledMs) {
      this.correctionMs += this.pendingMs;
      this.pendingMs = 0;
    }
    return nowMs + this.correctionMs;
  }

  private onJump(wallMs: number): void {
    // This process may merely have been descheduled between the readings of the two clocks.
    const nowMs = this.clock.nowMs();
    const jumpMs = wallMs - nowMs - this.skewMs;
    if (jumpMs <= JUMP_MS_MIN) return;
    this.pendingMs += jumpMs;
    this.settledMs = nowMs + SETTLE_MS;
  }
}

/** Well above the resolution of the wall clock. */
const JUMP_MS_MIN = 20;
/** Longer than requests normally overtake each other. */
const SETTLE_MS = 5_000;
