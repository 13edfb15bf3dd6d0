import { type Clock, SlicedQueue } from '../base/index.js';
import { setImmediate } from './time/real-timers.js';

/**
 * Processes the large received chunks of a server's connections round-robin, within a time budget. A 64 KB chunk can
 * contain hundreds of calls, and 100 clients can each send one at the same time. Small chunks, from clients with few
 * calls, never wait.
 */
export class ChunkScheduler extends SlicedQueue {
  /** Infinity while no large chunk is being read. */
  private startedMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    super(clock, 'etcdChunks');
  }

  /** Whether a chunk of `bytes` may be read immediately. Otherwise queue it with {@link push}. */
  hasTime(bytes: number): boolean {
    return bytes < LARGE_BYTES || this.isFree;
  }

  /** Calls `read` and charges its time to the budget. */
  run(bytes: number, read: () => void): void {
    if (bytes < LARGE_BYTES) {
      read();
      return;
    }
    this.startedMs = this.clock.nowMs();
    read();
    this.charge(this.clock.nowMs() - this.startedMs);
    this.startedMs = Number.POSITIVE_INFINITY;
    this.schedule();
  }

  /** Whether the current chunk has used up its time, so that the remainder should wait for another iteration. */
  get isOver(): boolean {
    return this.clock.nowMs() - this.startedMs > PART_MS;
  }

  protected awaitSlice(runSlice: () => void): void {
    setImmediate(runSlice);
  }

  protected refill(): void {
    this.spentMs = 0;
  }
}

const LARGE_BYTES = 2_048;
/** Maximum time for one chunk. Shorter parts would cost busy clients more than the others gain. */
const PART_MS = 10;
