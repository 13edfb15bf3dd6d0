import { type Clock, type ProcessHealth, processHealth } from '../../base/index.js';

/**
 * The clock for the timestamps of calls, from which the server estimates how long a request has waited. The monotonic clock
 * stops while the machine is suspended, which would make every later request seem late. So that time is added.
 *
 * Suppose that the wall clock was only set. A request with a corrected timestamp could overtake an earlier one, which would then
 * seem late by the whole step. So calls have no timestamp for a while, and the correction applies only after that.
 */
export class TimestampClock {
  private readonly leaseClock: ProcessHealth['leaseClock'];
  private suspendedMs: number;
  /** The part of `suspendedMs` that is added to timestamps already. */
  private correctionMs: number;
  private settledMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.leaseClock = processHealth(clock).leaseClock;
    this.suspendedMs = this.leaseClock.suspendedMs();
    this.correctionMs = this.suspendedMs;
  }

  /** The timestamp of a call that is sent at `nowMs`, or `NaN` if it must have none. */
  ofCall(nowMs: number): number {
    const suspendedMs = this.leaseClock.suspendedMs();
    if (suspendedMs > this.suspendedMs) this.settledMs = nowMs + SETTLE_MS;
    this.suspendedMs = suspendedMs;
    return nowMs < this.settledMs ? Number.NaN : this.at(nowMs);
  }

  /** The reading at a time of the monotonic clock. */
  at(nowMs: number): number {
    if (nowMs >= this.settledMs) this.correctionMs = this.suspendedMs;
    return nowMs + this.correctionMs;
  }
}

/** Longer than requests normally overtake each other. */
const SETTLE_MS = 5_000;
