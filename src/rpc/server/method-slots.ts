import { type NodeRole, Tally } from '../../base/index.js';
import { NO_KEY } from '../fairness-key.js';

/** The slots of a pool: those of running handlers, and those that are reserved for a client. A batch takes one slot. */
export interface MethodSlots {
  readonly limit: number;
  taken: number;
}

/** The slots of one method, or of the methods of a `slotGroup`. */
export class SlotPool implements MethodSlots {
  readonly limit: number;
  taken = 0;
  /** The part of `taken` for batches that have not started, which further calls may join. */
  forming = 0;
  /** The sum of its methods' loans. */
  loans = 0;
  /** The number of running jobs that wait for their children. */
  parents = 0;
  /** Calls and reservations by the fingerprint of their certificate. */
  readonly byCertificate = new Tally();

  constructor(limit: number) {
    this.limit = limit;
  }

  /** Whether no call of any method could get a slot. */
  get isFull(): boolean {
    return this.taken >= this.limit + this.loans && this.forming === 0;
  }
}

/** Counts the calls and reservations of one method against its limits. Each takes one slot of the pool. */
export class MethodCapacity {
  readonly pool: SlotPool;
  /** Calls and reservations by fairness key, except those without one. */
  readonly byKey = new Tally();
  private readonly perKeyMax: number;
  private readonly parentsByKey = new Tally();
  private loans = 0;

  constructor(pool: SlotPool, perKeyMax = Number.POSITIVE_INFINITY) {
    this.pool = pool;
    this.perKeyMax = perKeyMax;
  }

  /** Whether another call could start without waiting for a running one. */
  isFreeFor(role: NodeRole): boolean {
    return this.pool.taken < this.limitFor(role);
  }

  /** Whether a call without a reservation could wait in the server. */
  get canBuffer(): boolean {
    return false;
  }

  allowsKey(key: string): boolean {
    return key === NO_KEY || this.byKey.of(key) < this.perKeyMax;
  }

  /** Whether a child job can start. It ignores the parents, which could otherwise wait for it in all slots. */
  allowsChild(key: string): boolean {
    const { taken, parents, limit } = this.pool;
    const isKeyFree = key === NO_KEY || this.byKey.of(key) - this.parentsByKey.of(key) < this.perKeyMax;
    return taken - parents < limit && isKeyFree;
  }

  /** Counts a running job that begins (1) or ends (-1) to wait for children. */
  countParent(by: 1 | -1, key: string): void {
    this.pool.parents += by;
    this.parentsByKey.add(key, by);
  }

  /** Counts a call or reservation that begins (1) or ends (-1). */
  count(by: 1 | -1, fingerprint: string, key: string): void {
    this.pool.byCertificate.add(fingerprint, by);
    if (key !== NO_KEY) this.byKey.add(key, by);
    this.occupy(by);
  }

  /** Counts a handler of the pool that begins (1) or ends (-1) to wait for a nested call of this method. */
  lend(by: 1 | -1): void {
    this.loans += by;
    this.pool.loans += by;
  }

  /** Only nested calls, which come from workers, may use lent slots. */
  protected limitFor(role: NodeRole): number {
    return this.pool.limit + (this.loans > 0 && role === 'worker' ? this.pool.loans : 0);
  }

  protected occupy(by: 1 | -1): void {
    this.pool.taken += by;
  }
}
