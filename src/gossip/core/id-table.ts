import { hashId, type NodeId } from '../../base/index.js';

/**
 * Gives each node id a slot: a small number that serves as an index into arrays about members. Slots are
 * reference-counted: when the last user of an id releases its slot, another id may get it. Several cores can share one
 * table, so that a simulation of 10,000 nodes stores each id once.
 */
export class IdTable {
  private readonly slots = new Map<NodeId, number>();
  private readonly ids: (NodeId | undefined)[] = [];
  private readonly hashes: number[] = [];
  private readonly useCounts: number[] = [];
  private readonly freeSlots: number[] = [];

  /** The slot of an id, or -1 when it has none. */
  find(id: NodeId): number {
    return this.slots.get(id) ?? -1;
  }

  /** The slot of an id, which it keeps at least until a matching `release`. */
  acquire(id: NodeId): number {
    const known = this.slots.get(id);
    if (known !== undefined) {
      this.useCounts[known] = (this.useCounts[known] ?? 0) + 1;
      return known;
    }
    const slot = this.freeSlots.pop() ?? this.ids.length;
    this.slots.set(id, slot);
    this.ids[slot] = id;
    this.hashes[slot] = hashId(id);
    this.useCounts[slot] = 1;
    return slot;
  }

  release(slot: number): void {
    const id = this.ids[slot];
    const users = (this.useCounts[slot] ?? 0) - 1;
    if (id === undefined) return;
    this.useCounts[slot] = users;
    if (users > 0) return;
    this.slots.delete(id);
    this.ids[slot] = undefined;
    this.freeSlots.push(slot);
  }

  hashOf(slot: number): number {
    return this.hashes[slot] ?? 0;
  }
}
