import { mixBits, type NodeId, type SocketAddress } from '../../base/index.js';
import type { IdTable } from './id-table.js';
import type { Alive, ExchangeReply, MemberState, StateEntry } from './messages.js';

/**
 * Number of buckets in the digest. It takes 1 KiB on the wire; with 10,000 members, one that differs causes about 40
 * entries to be sent.
 */
export const DIGEST_BUCKETS = 256;

/** Member states as numbers, in the order of `STATE_NAMES`. */
export const STATE = { absent: 0, alive: 1, suspect: 2, dead: 3, left: 4 } as const;
export type StateNumber = (typeof STATE)[keyof typeof STATE];

/**
 * All members that one node knows, itself included. Each has a slot (see {@link IdTable}), a state, and the
 * last `alive` that the member itself announced, with its address and tags.
 */
export class MemberTable {
  readonly ids: IdTable;
  /** Members that are alive or suspect, this node included. */
  liveCount = 0;
  /** Members in any state. */
  size = 0;
  /**
   * One number for each bucket of ids: the XOR of a hash of id and incarnation over its live members. Two nodes with
   * equal digests know the same live members. For each bucket the chance of an error is 1 in 2^32, and the next change
   * in the bucket corrects it. Members that failed or left are excluded, because nodes forget them at different times.
   */
  readonly digest = new Uint32Array(DIGEST_BUCKETS);
  /** The XOR of all buckets of the digest. It is small enough for every ping. */
  checksum = 0;
  /**
   * Members whose incarnation is known from an accusation, while the `alive` of that incarnation has not arrived. Their
   * address and tags here may be outdated.
   */
  private readonly staleAlive = new Set<number>();
  /** Other addresses at which nodes announced the ids of members, kept until the member's next accepted `alive`. */
  private readonly otherAddresses = new Map<number, SocketAddress>();
  private readonly aliveBySlot: (Alive | undefined)[] = [];
  private states = new Uint8Array(16);

  constructor(ids: IdTable) {
    this.ids = ids;
  }

  /** The slot of a member, or -1 for an unknown id. */
  find(id: NodeId): number {
    const slot = this.ids.find(id);
    return this.stateOf(slot) === STATE.absent ? -1 : slot;
  }

  stateOf(slot: number): StateNumber {
    return (this.states[slot] ?? STATE.absent) as StateNumber;
  }

  isLive(slot: number): boolean {
    const state = this.states[slot];
    return state === STATE.alive || state === STATE.suspect;
  }

  /** The last `alive` of a member. `slot` must come from `find` or `add`. */
  lastAliveOf(slot: number): Alive {
    return this.aliveBySlot[slot] as Alive;
  }

  hasStaleAlive(slot: number): boolean {
    return this.staleAlive.has(slot);
  }

  /** Stores another address at which the id of a member was announced. It may have moved there. */
  setOtherAddress(slot: number, address: SocketAddress): void {
    this.otherAddresses.set(slot, address);
  }

  otherAddressOf(slot: number): SocketAddress | undefined {
    return this.otherAddresses.get(slot);
  }

  add(lastAlive: Alive): number {
    const slot = this.ids.acquire(lastAlive.id);
    if (slot >= this.states.length) this.grow(slot + 1);
    // V8 turns an array with large holes into a dictionary, which is ten times as large. Slots of a shared `IdTable`
    // may start high, so the array is filled up to the slot.
    while (this.aliveBySlot.length < slot) this.aliveBySlot.push(undefined);
    this.size += 1;
    this.write(slot, lastAlive, STATE.alive);
    return slot;
  }

  setState(slot: number, state: StateNumber): void {
    this.write(slot, this.lastAliveOf(slot), state);
  }

  /** Stores what a member announced, and marks it alive. */
  setAlive(slot: number, lastAlive: Alive): void {
    this.toggleDigest(slot);
    this.staleAlive.delete(slot);
    this.otherAddresses.delete(slot);
    this.toggleDigest(slot);
    this.write(slot, lastAlive, STATE.alive);
  }

  /** Stores what a member announced, and keeps its state. */
  refreshAlive(slot: number, lastAlive: Alive): void {
    const state = this.stateOf(slot);
    this.setAlive(slot, lastAlive);
    this.setState(slot, state);
  }

  /** Stores a higher incarnation that an accusation mentioned. */
  raiseIncarnation(slot: number, incarnation: number): void {
    const lastAlive = this.lastAliveOf(slot);
    if (incarnation <= lastAlive.incarnation) return;
    this.toggleDigest(slot);
    this.staleAlive.add(slot);
    this.aliveBySlot[slot] = { ...lastAlive, incarnation };
    this.toggleDigest(slot);
  }

  remove(slot: number): void {
    this.write(slot, this.lastAliveOf(slot), STATE.absent);
    this.aliveBySlot[slot] = undefined;
    this.staleAlive.delete(slot);
    this.otherAddresses.delete(slot);
    this.size -= 1;
    this.ids.release(slot);
  }

  /** Calls `visit` for every member, in no particular order. O(N). */
  each(visit: (slot: number, lastAlive: Alive, state: StateNumber) => void): void {
    for (let slot = 0; slot < this.aliveBySlot.length; slot += 1) {
      const lastAlive = this.aliveBySlot[slot];
      if (lastAlive !== undefined) visit(slot, lastAlive, this.stateOf(slot));
    }
  }

  /** The buckets in which `other` differs from this node's digest, in ascending order. */
  differingBuckets(other: Uint32Array): number[] {
    const differing: number[] = [];
    for (let bucket = 0; bucket < DIGEST_BUCKETS; bucket += 1) {
      if (this.digest[bucket] !== other[bucket]) differing.push(bucket);
    }
    return differing;
  }

  /**
   * The first of these buckets with their members: as many as fit into `bytesMax`, but at least one. O(N).
   *
   * @param peerDigest where it shows no live member, those that failed or left are omitted, as the peer would ignore them
   */
  entriesIn(
    buckets: readonly number[],
    { bytesMax, sizeOf }: EntriesLimit,
    peerDigest?: Uint32Array,
  ): Pick<ExchangeReply, 'buckets' | 'entries'> {
    if (buckets.length === 0) return { buckets, entries: [] };
    const entries: StateEntry[] = [];
    const sizes = new Float64Array(DIGEST_BUCKETS);
    const wanted = new Uint8Array(DIGEST_BUCKETS);
    for (const bucket of buckets) wanted[bucket] = 1;
    this.each((slot, lastAlive, state) => {
      const bucket = this.ids.hashOf(slot) % DIGEST_BUCKETS;
      if (wanted[bucket] === 0 || (peerDigest?.[bucket] === 0 && !this.isLive(slot))) return;
      entries.push({ state: stateName(state), lastAlive });
      sizes[bucket] = (sizes[bucket] ?? 0) + sizeOf(lastAlive);
    });
    let sizeBytes = 0;
    const end = buckets.findIndex((bucket, i) => {
      sizeBytes += sizes[bucket] ?? 0;
      return i > 0 && sizeBytes > bytesMax;
    });
    return end < 0 ? { buckets, entries } : this.entriesIn(buckets.slice(0, end), { bytesMax, sizeOf }, peerDigest);
  }

  private write(slot: number, lastAlive: Alive, state: StateNumber): void {
    const wasLive = this.isLive(slot);
    this.toggleDigest(slot);
    this.aliveBySlot[slot] = lastAlive;
    this.states[slot] = state;
    this.toggleDigest(slot);
    this.liveCount += Number(this.isLive(slot)) - Number(wasLive);
  }

  /** Adds a live member to the digest, or removes it: with XOR both are the same operation. */
  private toggleDigest(slot: number): void {
    const lastAlive = this.aliveBySlot[slot];
    if (lastAlive === undefined || !this.isLive(slot)) return;
    const hash = this.ids.hashOf(slot);
    const bucket = hash % DIGEST_BUCKETS;
    const version = Math.imul(lastAlive.incarnation, 2) + (this.staleAlive.has(slot) ? 1 : 0);
    const word = mixBits(hash + Math.imul(version, 0x9e3779b9));
    this.digest[bucket] = ((this.digest[bucket] ?? 0) ^ word) >>> 0;
    this.checksum = (this.checksum ^ word) >>> 0;
  }

  private grow(size: number): void {
    const grown = new Uint8Array(Math.max(size, this.states.length * 2));
    grown.set(this.states);
    this.states = grown;
  }
}

/** The maximum size of the entries in one message of a push-pull exchange. */
interface EntriesLimit {
  readonly bytesMax: number;
  sizeOf(lastAlive: Alive): number;
}

const STATE_NAMES: readonly (MemberState | undefined)[] = [undefined, 'alive', 'suspect', 'dead', 'left'];

export function stateName(state: StateNumber): MemberState {
  return STATE_NAMES[state] ?? 'dead';
}
