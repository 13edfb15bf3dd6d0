/**
 * The length of the stalls that a process has all the time, because it is short of CPU. It is the longest stall that
 * each of the last periods has had, so an occasional garbage collection does not count.
 */
export class RecurringStall {
  ms = 0;
  /** The longest stall of each period, newest first. */
  private periodsMs: readonly number[] = new Array<number>(PERIODS).fill(0);
  private longestMs = 0;
  private periodEndMs = Number.NEGATIVE_INFINITY;

  record(nowMs: number, stallMs: number): void {
    this.longestMs = Math.max(this.longestMs, stallMs - ORDINARY_MS);
    if (nowMs < this.periodEndMs) return;
    this.periodsMs = [this.longestMs, ...this.periodsMs].slice(0, PERIODS);
    this.ms = Math.min(STALL_MS_MAX, ...this.periodsMs);
    this.longestMs = 0;
    this.periodEndMs = nowMs + PERIOD_MS;
  }
}

/** Timers are this late on a machine that is merely busy, so only the rest of a stall counts. */
const ORDINARY_MS = 5;
const PERIOD_MS = 200;
const PERIODS = 3;
/** The queue of a transfer peaks at several times this, and must stay below an election timeout. */
const STALL_MS_MAX = 100;
