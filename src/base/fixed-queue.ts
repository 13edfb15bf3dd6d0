/**
 * A first-in, first-out queue that is fast at any length. It suits queues that are usually short and sometimes long, such as
 * the received messages of a stream.
 *
 * ```
 *   oldest block                          newest block
 *   [ - - - A B C D ] --next--> [ E F G H I J K ] --next--> [ L M - - - - - ]
 *         shift ^                                               push ^
 * ```
 *
 * Blocks have a fixed length and are filled once from left to right. `push` and `shift` are O(1), whereas
 * `Array.prototype.shift` moves the remaining items of a large array. A ring buffer would be copied whenever it is
 * full. One empty block is kept, so that a queue whose length varies around the end of a block allocates nothing.
 */
export class FixedQueue<T> {
  private oldest: QueueBlock<T>;
  private newest: QueueBlock<T>;
  private spare: QueueBlock<T> | undefined;
  private count = 0;

  constructor() {
    this.oldest = new QueueBlock<T>();
    this.newest = this.oldest;
  }

  get length(): number {
    return this.count;
  }

  push(item: T): void {
    if (this.newest.end === BLOCK_LENGTH) this.addBlock();
    this.newest.items[this.newest.end] = item;
    this.newest.end += 1;
    this.count += 1;
  }

  /** Returns the oldest item and leaves it in the queue, or returns `undefined` when the queue is empty. */
  peek(): T | undefined {
    return this.count === 0 ? undefined : this.oldest.items[this.oldest.start];
  }

  /** Removes and returns the oldest item, or returns `undefined` when the queue is empty. */
  shift(): T | undefined {
    if (this.count === 0) return undefined;
    const block = this.oldest;
    const item = block.items[block.start];
    block.items[block.start] = undefined;
    block.start += 1;
    this.count -= 1;
    if (block.start === block.end) this.release(block);
    return item;
  }

  clear(): void {
    this.oldest = new QueueBlock<T>();
    this.newest = this.oldest;
    this.spare = undefined;
    this.count = 0;
  }

  private addBlock(): void {
    const block = this.spare ?? new QueueBlock<T>();
    this.spare = undefined;
    this.newest.next = block;
    this.newest = block;
  }

  private release(block: QueueBlock<T>): void {
    block.start = 0;
    block.end = 0;
    if (block.next === undefined) return;
    this.oldest = block.next;
    block.next = undefined;
    this.spare = block;
  }
}

class QueueBlock<T> {
  readonly items: (T | undefined)[] = new Array(BLOCK_LENGTH).fill(undefined);
  start = 0;
  end = 0;
  next: QueueBlock<T> | undefined = undefined;
}

/** Items per block: 64 references are 512 bytes, little for a stream that never has more than one message waiting. */
const BLOCK_LENGTH = 64;
