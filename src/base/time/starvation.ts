import type { Clock, SchedulerTimes } from './clock.js';

/**
 * Measures the factor by which a process stretches its retries and its waits for peers, because it is starved of CPU. It is 1
 * until the event loop waits for a core more than {@link TOLERATED_RATIO} times as long as it runs, and at most
 * {@link FACTOR_MAX}. It rises quickly and falls slowly, because stretching removes the starvation that it reacts to.
 *
 * The scheduler gives each process the same share. If many nodes on one machine wait for a director there, their retries
 * therefore take the time that it needs to answer them. Timer lag does not reveal that, because short callbacks still run
 * within a few milliseconds.
 */
export class StarvationMeter {
  private factor = 1;
  private sampledMs = Number.NEGATIVE_INFINITY;
  private totals: SchedulerTimes = { runMs: 0, waitMs: 0 };
  /** Sums in which older samples count less. */
  private runMs = 0;
  private waitMs = 0;

  read(clock: Pick<Clock, 'nowMs' | 'schedulerTimes'>): number {
    if (clock.schedulerTimes === undefined) return 1;
    const nowMs = clock.nowMs();
    if (nowMs - this.sampledMs >= SAMPLE_MS) this.add(clock.schedulerTimes(), nowMs);
    return this.factor;
  }

  private add(totals: SchedulerTimes = this.totals, nowMs: number): void {
    const elapsedMs = nowMs - this.sampledMs;
    const weight = 2 ** (-elapsedMs / SAMPLE_HALF_LIFE_MS);
    // After a long time without a sample, most of the new one is old too.
    const recentShare = Number.isFinite(elapsedMs) ? Math.min(1, FACTOR_HALF_LIFE_MS / elapsedMs) : 1;
    this.runMs = weight * this.runMs + recentShare * (totals.runMs - this.totals.runMs);
    this.waitMs = weight * this.waitMs + recentShare * (totals.waitMs - this.totals.waitMs);
    this.totals = totals;
    this.sampledMs = nowMs;
    const excess = this.waitMs / Math.max(this.runMs, RUN_MS_MIN) - TOLERATED_RATIO;
    const decayed = this.factor * 2 ** (-elapsedMs / FACTOR_HALF_LIFE_MS);
    this.factor = Math.min(Math.max(1, 1 + excess, decayed), FACTOR_MAX);
  }
}

/** About the number of other threads that compete for each core. A machine that is merely busy has fewer. */
const TOLERATED_RATIO = 4;
const FACTOR_MAX = 8;
/** A process that hardly runs has a high ratio as soon as it waits for one time slice. */
const RUN_MS_MIN = 15;
const SAMPLE_MS = 500;
const SAMPLE_HALF_LIFE_MS = 2_000;
const FACTOR_HALF_LIFE_MS = 10_000;
