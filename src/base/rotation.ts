/**
 * Values by key, in round-robin order. A new key goes behind those that wait for their turn, but before the key that was
 * served last. So it does not wait for a second turn of that key, and a stream of new keys starves none.
 */
export class Rotation<Value> {
  private readonly byKey = new Map<string, Value>();
  private lastServed: string | undefined;

  get size(): number {
    return this.byKey.size;
  }

  get(key: string): Value | undefined {
    return this.byKey.get(key);
  }

  /** In no particular order. */
  values(): Iterable<Value> {
    return this.byKey.values();
  }

  /** A key that is present keeps its position. */
  set(key: string, value: Value): void {
    this.byKey.set(key, value);
  }

  delete(key: string): void {
    this.byKey.delete(key);
  }

  /** Moves a key to the back. */
  markServed(key: string): void {
    const before = this.lastServed;
    this.lastServed = key;
    if (before === undefined) return;
    const value = this.byKey.get(before);
    if (before !== key && this.byKey.delete(before)) this.byKey.set(before, value as Value);
  }

  /** Visits the values in order, and returns the first result other than `undefined`. */
  find<Result>(visit: (value: Value) => Result | undefined): Result | undefined {
    const last = this.lastServed === undefined ? undefined : this.byKey.get(this.lastServed);
    for (const value of this.byKey.values()) {
      const result = value === last ? undefined : visit(value);
      if (result !== undefined) return result;
    }
    return last === undefined ? undefined : visit(last);
  }
}
