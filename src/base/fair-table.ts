/**
 * A bounded map whose entries have owners, such as certificates. At capacity, the owner with the largest share loses
 * its oldest entry, so that none can crowd out the others.
 */
export class FairTable<Key, Value> {
  private readonly sizeMax: number;
  private readonly sizeOf: (value: Value) => number;
  private readonly all = new Map<Key, { readonly owner: string; readonly value: Value }>();
  /** No share is empty. */
  private readonly byOwner = new Map<string, Share<Key>>();
  private size = 0;

  /** @param sizeOf how much of `sizeMax` a value takes, which must not change; default 1 */
  constructor(sizeMax: number, sizeOf: (value: Value) => number = () => 1) {
    this.sizeMax = sizeMax;
    this.sizeOf = sizeOf;
  }

  get(key: Key): Value | undefined {
    return this.all.get(key)?.value;
  }

  /** Adds or replaces an entry, which becomes the newest. Returns the last key that was evicted for it, in O(owners). */
  set(owner: string, key: Key, value: Value): Key | undefined {
    this.delete(key);
    this.all.set(key, { owner, value });
    const share = this.byOwner.getOrInsertComputed(owner, () => ({ keys: new Set<Key>(), size: 0 }));
    share.keys.add(key);
    share.size += this.sizeOf(value);
    this.size += this.sizeOf(value);
    let evicted: Key | undefined;
    while (this.size > this.sizeMax) evicted = this.evict();
    return evicted;
  }

  delete(key: Key): void {
    const entry = this.all.get(key);
    if (entry === undefined) return;
    this.all.delete(key);
    const share = this.byOwner.get(entry.owner) as Share<Key>;
    share.keys.delete(key);
    share.size -= this.sizeOf(entry.value);
    this.size -= this.sizeOf(entry.value);
    if (share.keys.size === 0) this.byOwner.delete(entry.owner);
  }

  /** The oldest first. */
  entries(): [Key, Value][] {
    return Array.from(this.all, ([key, { value }]) => [key, value]);
  }

  private evict(): Key {
    let largest: Share<Key> = { keys: new Set(), size: 0 };
    for (const share of this.byOwner.values()) if (share.size > largest.size) largest = share;
    const [oldest] = largest.keys;
    this.delete(oldest as Key);
    return oldest as Key;
  }
}

/** The entries of one owner, the oldest first. */
interface Share<Key> {
  readonly keys: Set<Key>;
  size: number;
}

/** Yields the first item of each owner, then the second of each, and so on. Any prefix is thus a fair selection. */
export function* roundRobin<Item>(items: Iterable<Item>, ownerOf: (item: Item) => string): Generator<Item> {
  const counts = new Map<string, number>();
  const rounds: Item[][] = [];
  for (const item of items) {
    const owner = ownerOf(item);
    const round = counts.get(owner) ?? 0;
    counts.set(owner, round + 1);
    if (round === rounds.length) rounds.push([]);
    rounds[round]?.push(item);
  }
  for (const round of rounds) yield* round;
}

/**
 * Chooses the item of a full list that makes way for one of `owner`: the last of the owner that has the most. Returns
 * its index, or -1 if `owner` has its share already.
 */
export function displacedBy<Item>(owner: string, items: readonly Item[], ownerOf: (item: Item) => string): number {
  const counts = new Map<string, number>();
  let [most, index] = [0, -1];
  for (const [at, item] of items.entries()) {
    const count = (counts.get(ownerOf(item)) ?? 0) + 1;
    counts.set(ownerOf(item), count);
    if (count >= most) [most, index] = [count, at];
  }
  return most > (counts.get(owner) ?? 0) + 1 ? index : -1;
}
