import Denque from 'denque';

/** One FIFO queue per key, such as a user. Keys are served round-robin, so that none waits for the backlog of another. */
export class FairQueue<Item> {
  /** The first key is next. No queue is empty. */
  private readonly queues = new Map<string, Denque<Item>>();

  get isEmpty(): boolean {
    return this.queues.size === 0;
  }

  has(key: string): boolean {
    return this.queues.has(key);
  }

  /** Iterates over the keys that have items, in the order in which they are served. */
  keys(): IterableIterator<string> {
    return this.queues.keys();
  }

  push(key: string, item: Item): void {
    this.queues.getOrInsertComputed(key, () => new Denque<Item>()).push(item);
  }

  /**
   * Offers the items of `key` to `take` in order, and removes them until it returns false. A key that had an item taken
   * moves to the back, unless `keepsPosition` then returns true.
   */
  serve(key: string, take: (item: Item) => boolean, keepsPosition?: () => boolean): void {
    const queue = this.queues.get(key);
    if (queue === undefined || !take(queue.peekFront() as Item)) return;
    do queue.shift();
    while (queue.length > 0 && take(queue.peekFront() as Item));
    if (queue.length > 0 && keepsPosition?.() === true) return;
    this.queues.delete(key);
    if (queue.length > 0) this.queues.set(key, queue);
  }
}
