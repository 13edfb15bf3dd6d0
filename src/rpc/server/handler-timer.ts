import type { Clock } from '../../base/index.js';

/**
 * Times the calls of one method whose handler returns no promise. Reading the clock costs as much as such a handler, so
 * only the first thousand calls of each second are all measured. After them every seventeenth is measured, and the calls between
 * are taken to last as long as the last measured one.
 */
export class HandlerTimer {
  private secondEndsMs = Number.NEGATIVE_INFINITY;
  private calls = 0;
  private lastMs = 0;

  /** Returns the duration in milliseconds of a handler that has just returned. */
  durationMs(startedMs: number, clock: Pick<Clock, 'nowMs'>): number {
    if (startedMs >= this.secondEndsMs) {
      this.secondEndsMs = startedMs + 1_000;
      this.calls = 0;
    }
    this.calls += 1;
    if (this.calls <= ALL_MEASURED_MAX || this.calls % CALLS_PER_SAMPLE === 0) this.lastMs = clock.nowMs() - startedMs;
    return this.lastMs;
  }
}

const ALL_MEASURED_MAX = 1_000;
/** A prime, so that of calls that alternate, or come in batches of a power of two, each kind is measured. */
const CALLS_PER_SAMPLE = 17;
