import sortedBtree from 'sorted-btree';

// The package is CommonJS. Node.js imports its `exports` object, but Bun and some bundlers import `exports.default`.
const BTree = sortedBtree.default ?? sortedBtree;

/** A key with its value. */
export type MapEntry<K, V> = readonly [K, V];

/**
 * A sorted map, which can be copied in O(1); everything else takes O(log n). It wraps the few methods of the
 * `sorted-btree` B+ tree that the store needs, so the tree can be replaced.
 */
export class SortedMap<K, V> {
  private readonly tree: Tree<K, V>;

  /** @param compare a total order; ignored when `tree` is given, because that has its own */
  constructor(compare: (a: K, b: K) => number, tree: Tree<K, V> = new BTree<K, V>([], compare)) {
    this.tree = tree;
  }

  get size(): number {
    return this.tree.size;
  }

  get(key: K): V | undefined {
    return this.tree.get(key);
  }

  set(key: K, value: V): void {
    this.tree.set(key, value);
  }

  /** Returns false when the key was not there. */
  delete(key: K): boolean {
    return this.tree.delete(key);
  }

  /** Pairs in key order, beginning with `from`. The map must not be changed meanwhile. */
  entries(from?: K): IterableIterator<[K, V]> {
    return this.tree.entries(from);
  }

  /**
   * Calls `visit` for the values from `from` (inclusive) to `to` (exclusive) while it returns true. Faster than
   * `entries`.
   */
  visit(from: K, to: K | undefined, visit: (value: V) => boolean): void {
    const end = to ?? this.tree.maxKey();
    if (end === undefined) return;
    this.tree.forRange(from, end, to === undefined, (_key, value) => (visit(value) ? undefined : STOP));
  }

  /** All keys in order. */
  keys(): K[] {
    return this.tree.keysArray();
  }

  first(): MapEntry<K, V> | undefined {
    const key = this.tree.minKey();
    return key === undefined ? undefined : [key, this.tree.get(key) as V];
  }

  /** A point-in-time copy. Nodes are shared copy-on-write. */
  copy(): SortedMap<K, V> {
    return new SortedMap(compareNothing, this.tree.clone());
  }
}

const STOP = { break: true };

type Tree<K, V> = InstanceType<typeof BTree<K, V>>;

function compareNothing(): number {
  return 0;
}

export function compareNumbers(a: number, b: number): number {
  return a - b;
}

/** Compares keys by their bytes, which is what `<` does with their strings. */
export function compareKeys(a: string, b: string): number {
  if (a === b) return 0;
  return a < b ? -1 : 1;
}

/** Position of the first key that is not smaller than `from`. */
export function lowerBound(sortedKeys: readonly string[], from: string): number {
  let low = 0;
  for (let high = sortedKeys.length; low < high;) {
    const middle = (low + high) >>> 1;
    if ((sortedKeys[middle] ?? from) < from) low = middle + 1;
    else high = middle;
  }
  return low;
}
