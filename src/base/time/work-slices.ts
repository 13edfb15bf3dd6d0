import type { Clock } from './clock.js';
import { type LoopBudget, loopBudget } from './loop-budget.js';

/**
 * Splits long-running work into slices that yield to the event loop, and reports progress if it takes seconds.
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

  /** @param onProgress called about every 2 s while the work runs */
  constructor(clock: Clock, onProgress: () => void = () => undefined) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'bulk');
    this.onProgress = onProgress;
    this.sinceMs = clock.nowMs();
    this.reportedMs = this.sinceMs;
  }

  /** Whether the current slice is used up. */
  get isOver(): boolean {
    return this.clock.nowMs() - this.sinceMs >= this.budget.sliceMs('background');
  }

  /** Yields to the event loop and starts the next slice. */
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
