import { type Clock, FixedQueue, type LoopBudget, loopBudget } from '../base/index.js';

/**
 * Processes the large received chunks of a server's connections round-robin, within a time budget. A 64 KB chunk can
 * contain hundreds of calls, and 100 clients can each send one at the same time. Small chunks, from clients with few
 * calls, never wait.
 */
export class LongChunks {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly waiting = new FixedQueue<() => void>();
  /** The time spent on large chunks in this event-loop iteration. */
  private spentMs = 0;
  /** Infinity while no large chunk is being read. */
  private startedMs = Number.POSITIVE_INFINITY;
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
  }

  /** Whether a chunk of `bytes` may be read immediately. Otherwise queue it with {@link push}. */
  hasTime(bytes: number): boolean {
    return bytes < LARGE_BYTES || (this.waiting.length === 0 && this.spentMs < this.budget.sliceMs('etcdChunks'));
  }

  /** Calls `read` in a later event-loop iteration. */
  push(read: () => void): void {
    this.waiting.push(read);
    this.schedule();
  }

  /** Calls `read` and charges its time to the budget. */
  run(bytes: number, read: () => void): void {
    if (bytes < LARGE_BYTES) {
      read();
      return;
    }
    this.startedMs = this.clock.nowMs();
    read();
    const tookMs = this.clock.nowMs() - this.startedMs;
    this.spentMs += tookMs;
    this.budget.spend('etcdChunks', tookMs);
    this.startedMs = Number.POSITIVE_INFINITY;
    this.schedule();
  }

  /** Whether the current chunk has used up its time, so that the remainder should wait for another iteration. */
  get isOver(): boolean {
    return this.clock.nowMs() - this.startedMs > PART_MS;
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.runQueued);
  }

  private readonly runQueued = (): void => {
    this.isScheduled = false;
    this.spentMs = 0;
    while (this.waiting.length > 0 && this.spentMs < this.budget.sliceMs('etcdChunks')) this.waiting.shift()?.();
    if (this.waiting.length > 0) this.schedule();
  };
}

const LARGE_BYTES = 2_048;
/** Maximum time for one chunk. Shorter parts would cost busy clients more than the others gain. */
const PART_MS = 10;
