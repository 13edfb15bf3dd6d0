/**
 * A small direct-mapped cache, keyed by id. Nearly all commands come from a few sessions, so most lookups cost one
 * comparison instead of a search. The owner must `forget` an item that ends, and `set` its replacement.
 */
export class IdCache<T extends { readonly id: number }> {
  private readonly slots: (T | undefined)[] = new Array<T | undefined>(SLOTS).fill(undefined);

  get(id: number): T | undefined {
    const found = this.slots[id & (SLOTS - 1)];
    return found?.id === id ? found : undefined;
  }

  set(item: T): void {
    this.slots[item.id & (SLOTS - 1)] = item;
  }

  forget(id: number): void {
    if (this.get(id) !== undefined) this.slots[id & (SLOTS - 1)] = undefined;
  }
}

/** The lowest bits of an id are random, so a few busy sessions rarely evict each other. */
const SLOTS = 64;
