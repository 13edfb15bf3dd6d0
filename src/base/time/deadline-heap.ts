/** An entry of a {@link DeadlineHeap}, with which it can be removed. */
export interface Deadline<T> {
  readonly deadlineMs: number;
  readonly value: T;
}

/**
 * Deadlines in a binary heap, which is stored in an array: the children of entry `i` are `2i + 1` and `2i + 2`, and none is
 * earlier than its parent.
 *
 * ```
 *            0: 5 ms
 *          /         \
 *      1: 7 ms     2: 6 ms        removal from the middle: the last entry takes the place,
 *      /     \                    then moves up or down
 *   3: 9 ms  4: 8 ms
 * ```
 *
 * Every entry knows its index, so `remove` takes O(log n) and needs no search. Most call deadlines are
 * cancelled, and this way they leave no garbage. Equal deadlines are returned in the order in which they were added, so
 * that simulations are deterministic.
 */
export class DeadlineHeap<T> {
  private readonly entries: HeapEntry<T>[] = [];
  private added = 0;

  get size(): number {
    return this.entries.length;
  }

  /** The earliest deadline in milliseconds; `Infinity` when there is none. */
  nextMs(): number {
    return this.entries[0]?.deadlineMs ?? Number.POSITIVE_INFINITY;
  }

  /** Adds an entry in O(log n). `deadlineMs` may be any number except NaN. */
  add(deadlineMs: number, value: T): Deadline<T> {
    const entry = new HeapEntry(deadlineMs, value, this.added, this.entries.length);
    this.added += 1;
    this.entries.push(entry);
    this.moveUp(entry);
    return entry;
  }

  peek(): Deadline<T> | undefined {
    return this.entries[0];
  }

  /** A copy of all entries, in no particular order. */
  toArray(): Deadline<T>[] {
    return this.entries.slice();
  }

  /** Removes and returns the earliest deadline in O(log n). */
  pop(): Deadline<T> | undefined {
    const first = this.entries[0];
    if (first !== undefined) this.remove(first);
    return first;
  }

  /** Removes an entry in O(log n). Returns false when the heap does not contain it. */
  remove(handle: Deadline<T>): boolean {
    const entry = handle as HeapEntry<T>;
    if (this.entries[entry.index] !== entry) return false;
    const last = this.entries.pop() as HeapEntry<T>;
    if (last !== entry) {
      last.index = entry.index;
      this.entries[last.index] = last;
      this.moveUp(last);
      this.moveDown(last);
    }
    entry.index = -1;
    return true;
  }

  clear(): void {
    for (const entry of this.entries) entry.index = -1;
    this.entries.length = 0;
  }

  private moveUp(entry: HeapEntry<T>): void {
    while (entry.index > 0) {
      const parent = this.entries[(entry.index - 1) >>> 1] as HeapEntry<T>;
      if (!isBefore(entry, parent)) return;
      this.swap(entry, parent);
    }
  }

  private moveDown(entry: HeapEntry<T>): void {
    for (;;) {
      const left = this.entries[2 * entry.index + 1];
      if (left === undefined) return;
      const right = this.entries[2 * entry.index + 2];
      const child = right !== undefined && isBefore(right, left) ? right : left;
      if (!isBefore(child, entry)) return;
      this.swap(entry, child);
    }
  }

  private swap(a: HeapEntry<T>, b: HeapEntry<T>): void {
    const index = a.index;
    a.index = b.index;
    b.index = index;
    this.entries[a.index] = a;
    this.entries[b.index] = b;
  }
}

class HeapEntry<T> implements Deadline<T> {
  readonly deadlineMs: number;
  readonly value: T;
  readonly order: number;
  /** Position in the array, or -1 after the removal. */
  index: number;

  constructor(deadlineMs: number, value: T, order: number, index: number) {
    this.deadlineMs = deadlineMs;
    this.value = value;
    this.order = order;
    this.index = index;
  }
}

function isBefore<T>(a: HeapEntry<T>, b: HeapEntry<T>): boolean {
  return a.deadlineMs < b.deadlineMs || (a.deadlineMs === b.deadlineMs && a.order < b.order);
}
