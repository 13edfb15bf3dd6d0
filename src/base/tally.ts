/** Counts by key. A key whose count is 0 takes no memory. */
export class Tally {
  private readonly counts = new Map<string, number>();

  /** The number of keys whose count is not 0. */
  get size(): number {
    return this.counts.size;
  }

  of(key: string): number {
    return this.counts.get(key) ?? 0;
  }

  entries(): Iterable<[key: string, count: number]> {
    return this.counts.entries();
  }

  add(key: string, by: number): void {
    const count = this.of(key) + by;
    if (count === 0) this.counts.delete(key);
    else this.counts.set(key, count);
  }
}
