/**
 * The calls in progress on one connection, by call id.
 *
 * An id is `generation << 16 | slot`, where the slot is an index that is reused. The peer answers every request exactly
 * once. So when a call is abandoned, because it was cancelled or is late, its slot stays reserved until the answer
 * arrives. Otherwise the answer could reach a later call with the same id.
 *
 * Deadlines are not sorted. `earliestMs` is a lower bound, which only `expire` raises. Most calls end long before their
 * deadline, so looking through the few that are left from time to time costs less than sorting all of them.
 */
import { LIMITS } from '../../base/index.js';

export interface Expiring {
  /** A time of the clock; `Infinity` when there is no deadline. */
  readonly deadlineMs: number;
}

/** The number of calls in progress in all tables that share it. */
export interface CallCount {
  count: number;
}

export class CallTable<C extends Expiring> {
  /** No call has an earlier deadline. `Infinity` when no call has one. */
  earliestMs = Number.POSITIVE_INFINITY;
  private readonly slots: (C | undefined)[] = [];
  private readonly generations: number[] = [];
  private readonly free: number[] = [];
  /** 1 for the slot of an abandoned call whose answer has not arrived. */
  private readonly abandoned: number[] = [];
  private count = 0;
  readonly shared: CallCount;

  constructor(shared: CallCount = { count: 0 }) {
    this.shared = shared;
  }

  /** The number of calls in progress. */
  get size(): number {
    return this.count;
  }

  /** Adds a call. Returns its id, or -1 when all ids are in use. */
  add(call: C): number {
    let slot = this.free.pop();
    if (slot === undefined) {
      slot = this.slots.length;
      if (slot >= LIMITS.outstandingCallsMax) return -1;
      this.slots.push(undefined);
      this.generations.push(0);
      this.abandoned.push(0);
    }
    // No generation is 0, because the id 0 belongs to frames without a call.
    const generation = ((this.generations[slot] as number) % 0xffff) + 1;
    this.generations[slot] = generation;
    this.slots[slot] = call;
    this.count++;
    this.shared.count++;
    if (call.deadlineMs < this.earliestMs) this.earliestMs = call.deadlineMs;
    return ((generation << 16) | slot) >>> 0;
  }

  get(id: number): C | undefined {
    const slot = id & 0xffff;
    return this.generations[slot] === id >>> 16 ? this.slots[slot] : undefined;
  }

  /** Removes and returns a call; `undefined` when it has already ended. */
  remove(id: number): C | undefined {
    const slot = id & 0xffff;
    if (this.generations[slot] !== id >>> 16) return undefined;
    const call = this.slots[slot];
    if (call === undefined) {
      if (this.abandoned[slot] === 1) {
        this.abandoned[slot] = 0;
        this.free.push(slot);
      }
      return undefined;
    }
    this.slots[slot] = undefined;
    this.free.push(slot);
    this.count--;
    this.shared.count--;
    return call;
  }

  /** Removes and returns a call whose answer has not arrived. Its id stays reserved until then. */
  abandon(id: number): C | undefined {
    const slot = id & 0xffff;
    const call = this.get(id);
    if (call === undefined) return undefined;
    this.slots[slot] = undefined;
    this.abandoned[slot] = 1;
    this.count--;
    this.shared.count--;
    return call;
  }

  /**
   * Abandons every call whose deadline has passed, and passes it to `visit`, which may add calls. Updates `earliestMs`.
   */
  expire(nowMs: number, visit: (call: C, id: number) => void): void {
    let earliest = Number.POSITIVE_INFINITY;
    this.earliestMs = earliest;
    for (let slot = 0, slots = this.slots.length; slot < slots; slot++) {
      const call = this.slots[slot];
      if (call === undefined) continue;
      if (call.deadlineMs > nowMs) {
        if (call.deadlineMs < earliest) earliest = call.deadlineMs;
        continue;
      }
      const id = (((this.generations[slot] as number) << 16) | slot) >>> 0;
      this.abandon(id);
      visit(call, id);
    }
    if (earliest < this.earliestMs) this.earliestMs = earliest;
  }

  /** Removes every call and passes it to `visit`, which may add calls. */
  clear(visit: (call: C, id: number) => void): void {
    for (let slot = 0, slots = this.slots.length; slot < slots; slot++) {
      const call = this.slots[slot];
      if (call === undefined) continue;
      const id = (((this.generations[slot] as number) << 16) | slot) >>> 0;
      this.remove(id);
      visit(call, id);
    }
  }
}
