import { type Clock, FixedQueue, type LoopBudget, loopBudget } from '../base/index.js';

/**
 * Lets the connections of a server take turns with long chunks of received data. One of 64 KB can have hundreds of calls, and a
 * hundred clients can send one each at the same time. Short ones, as clients with few calls send them, never wait.
 */
export class LongChunks {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly waiting = new FixedQueue<() => void>();
  /** The time that long chunks have taken in this turn of the event loop. */
  private spentMs = 0;
  /** Infinity while no long chunk is being read. */
  private startedMs = Number.POSITIVE_INFINITY;
  private isScheduled = false;

  constructor(clock: Clock) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
  }

  /** Whether a chunk of `bytes` may be read at once. Otherwise {@link push} is for it. */
  hasTime(bytes: number): boolean {
    return bytes < LONG_BYTES || (this.waiting.length === 0 && this.spentMs < this.budget.sliceMs('etcdChunks'));
  }

  /** Calls `read` in one of the next turns. */
  push(read: () => void): void {
    this.waiting.push(read);
    this.schedule();
  }

  /** Reads, and counts the time. */
  run(bytes: number, read: () => void): void {
    if (bytes < LONG_BYTES) {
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

  /** Whether the chunk that is being read has taken so long that its rest should wait for another turn. */
  get isOver(): boolean {
    return this.clock.nowMs() - this.startedMs > PART_MS;
  }

  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    setImmediate(this.beginTurn);
  }

  private readonly beginTurn = (): void => {
    this.isScheduled = false;
    this.spentMs = 0;
    while (this.waiting.length > 0 && this.spentMs < this.budget.sliceMs('etcdChunks')) this.waiting.shift()?.();
    if (this.waiting.length > 0) this.schedule();
  };
}

const LONG_BYTES = 2_048;
/** How long one chunk may take. To cut it into shorter parts would cost clients with many calls more than others gain. */
const PART_MS = 10;
