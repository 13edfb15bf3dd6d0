/**
 * Detects whether another thread is stuck in an endless loop, from a counter that the thread increments while it runs.
 *
 * Only CPU time counts. A thread that waits for a core, a disk or a debugger uses none, and neither does a stopped
 * process.
 */
export class HangDetector {
  readonly stallMs: number;
  private lastBeat = 0;
  private last: TimeSample;
  private busyMs = 0;

  /** @param stallMs CPU time without a change of the counter after which the thread counts as stuck */
  constructor(stallMs: number, now: TimeSample) {
    this.stallMs = stallMs;
    this.last = now;
  }

  /**
   * Returns whether the watched thread is stuck. `beat` is its counter.
   *
   * @param isExempt whether the time since the last check was spent on legitimate work, and does not count
   */
  check(beat: number, now: TimeSample, isExempt = false): boolean {
    const { last } = this;
    this.last = now;
    // The CPU time includes other threads, but one thread cannot use more than the elapsed time.
    const busyMs = isExempt ? 0 : Math.min(now.cpuMs - last.cpuMs, now.atMs - last.atMs);
    this.busyMs = beat === this.lastBeat ? this.busyMs + busyMs : 0;
    this.lastBeat = beat;
    return this.busyMs >= this.stallMs;
  }
}

export interface TimeSample {
  /** A monotonic timestamp. */
  readonly atMs: number;
  /** The CPU time that the whole process has used by then. */
  readonly cpuMs: number;
}
