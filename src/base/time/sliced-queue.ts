import Denque from 'denque';
import type { Clock } from './clock.js';
import { type LoopBudget, loopBudget, type SlicedWork } from './loop-budget.js';

/**
 * A FIFO queue of work that runs within its slice of the event-loop budget. The work reports its time with
 * {@link charge}. A subclass decides when the next slice begins.
 */
export abstract class SlicedQueue {
  protected readonly clock: Clock;
  /** The time that counts against the current slice. */
  protected spentMs = 0;
  private readonly budget: LoopBudget;
  private readonly kind: SlicedWork;
  private readonly waiting = new Denque<() => void>();
  private isScheduled = false;

  constructor(clock: Clock, kind: SlicedWork) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
    this.kind = kind;
  }

  /** Whether new work may run immediately. Otherwise queue it with {@link push}. */
  protected get isFree(): boolean {
    return this.waiting.length === 0 && this.spentMs < this.budget.sliceMs(this.kind);
  }

  /** Calls `work` in a later event-loop iteration. */
  push(work: () => void): void {
    this.waiting.push(work);
    this.schedule();
  }

  protected charge(ms: number): void {
    this.spentMs += ms;
    this.budget.spend(this.kind, ms);
  }

  /** Calls `runSlice` when the next slice is due. */
  protected abstract awaitSlice(runSlice: () => void): void;

  /** Lowers `spentMs` at the start of a slice. */
  protected abstract refill(): void;

  protected schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.awaitSlice(this.runSlice);
  }

  private readonly runSlice = (): void => {
    this.isScheduled = false;
    this.refill();
    while (this.waiting.length > 0 && this.spentMs < this.budget.sliceMs(this.kind)) this.waiting.shift()?.();
    if (this.waiting.length > 0) this.schedule();
  };
}
