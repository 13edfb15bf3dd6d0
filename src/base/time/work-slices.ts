import type { Clock } from './clock.js';
import { type LoopBudget, loopBudget } from './loop-budget.js';

/**
 * Divides long work, so that the event loop turns to other work in between, and reports the progress of work that takes
 * seconds.
 *
 * ```ts
 * for (const step of steps) {
 *   work(step);
 *   if (slices.isOver) await slices.next();
 * }
 * ```
 */
export class WorkSlices {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly onProgress: () => void;
  private sinceMs: number;
  private reportedMs: number;

  /** @param onProgress called about every two seconds while the work goes on */
  constructor(clock: Clock, onProgress: () => void = () => undefined) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'bulk');
    this.onProgress = onProgress;
    this.sinceMs = clock.nowMs();
    this.reportedMs = this.sinceMs;
  }

  /** Whether the work has taken long enough since the last pause. */
  get isOver(): boolean {
    return this.clock.nowMs() - this.sinceMs >= this.budget.sliceMs('background');
  }

  /** Resolves when the event loop has done its other work. */
  async next(): Promise<void> {
    this.budget.spend('background', this.clock.nowMs() - this.sinceMs);
    if (this.sinceMs - this.reportedMs >= REPORT_MS) {
      this.reportedMs = this.sinceMs;
      this.onProgress();
    }
    await new Promise<void>((resolve) => void this.clock.setTimer(0, resolve));
    this.sinceMs = this.clock.nowMs();
  }
}

const REPORT_MS = 2_000;
