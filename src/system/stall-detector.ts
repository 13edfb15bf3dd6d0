/**
 * Decides whether another thread is stuck in an endless loop, by a counter that the thread increases while it runs.
 *
 * Only processor time counts. A thread that waits for a free core, for a disk or in a debugger uses none, and neither does a
 * process that is stopped.
 */
export class StallDetector {
  readonly stallMs: number;
  private lastBeat = 0;
  private last: Usage;
  private busyMs = 0;

  /** @param stallMs processor time without a change of the counter after which the thread counts as stuck */
  constructor(stallMs: number, now: Usage) {
    this.stallMs = stallMs;
    this.last = now;
  }

  /**
   * Returns whether the watched thread is stuck. `beat` is its counter.
   *
   * @param isExcused whether the time since the last look went into legitimate work, and does not count
   */
  look(beat: number, now: Usage, isExcused = false): boolean {
    const { last } = this;
    this.last = now;
    // Other threads of the process use processor time too, but one thread cannot use more than the time that has passed.
    const busyMs = isExcused ? 0 : Math.min(now.processorMs - last.processorMs, now.atMs - last.atMs);
    this.busyMs = beat === this.lastBeat ? this.busyMs + busyMs : 0;
    this.lastBeat = beat;
    return this.busyMs >= this.stallMs;
  }
}

export interface Usage {
  /** A time of the monotonic clock. */
  readonly atMs: number;
  /** The processor time that the whole process has used until then. */
  readonly processorMs: number;
}
