import type { NodeId } from '../../base/index.js';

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

/** A 32-bit hash of an id: FNV-1a, then the finalizer of MurmurHash3. Not cryptographic. */
export function hashId(id: NodeId): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < id.length; at += 1) hash = Math.imul(hash ^ id.charCodeAt(at), 0x01000193);
  return mixBits(hash);
}

/** The 32-bit finalizer of MurmurHash3: each bit of the input changes half of the output's bits on average. */
export function mixBits(word: number): number {
  let hash = word ^ (word >>> 16);
  hash = Math.imul(hash, 0x85ebca6b);
  hash ^= hash >>> 13;
  hash = Math.imul(hash, 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
