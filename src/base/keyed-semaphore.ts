import Denque from 'denque';

/** One semaphore per key, such as a user. Waiters are served in order. */
export class KeyedSemaphore {
  private readonly concurrency: number;
  /** For each key that holds a slot: the number of slots held, and the waiters. */
  private readonly holders = new Map<string, { slots: number; readonly waiting: Denque<() => void> }>();

  constructor(concurrency = 1) {
    this.concurrency = concurrency;
  }

  /** Acquires one of the key's slots if one is free. */
  tryAcquire(key: string): boolean {
    const known = this.holders.get(key);
    if (known === undefined) this.holders.set(key, { slots: 1, waiting: new Denque() });
    else if (known.slots < this.concurrency) known.slots += 1;
    else return false;
    return true;
  }

  /** Resolves when the caller has a slot, which it holds until {@link release}. */
  async acquire(key: string): Promise<void> {
    if (this.tryAcquire(key)) return;
    await new Promise<void>((resolve) => this.holders.get(key)?.waiting.push(resolve));
  }

  release(key: string): void {
    const known = this.holders.get(key);
    const next = known?.waiting.shift();
    if (next !== undefined) next();
    else if (known !== undefined && known.slots > 1) known.slots -= 1;
    else this.holders.delete(key);
  }

  /** Runs `work` while holding one of the key's slots. */
  async run<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    await this.acquire(key);
    try {
      return await work();
    } finally {
      this.release(key);
    }
  }
}
