import { LIMITS, OWN_PREFIX } from '../../base/index.js';
import { isOwnedLease, type LeaseOwner, nextLeaseId, ownerOfLease } from '../protocol/lease-id.js';
import { CommandRejection } from '../protocol/rejection.js';
import { IdCache } from './id-cache.js';
import { compareKeys, compareNumbers, SortedMap } from './versions/sorted-map.js';

/** Immutable: a renewal creates a new object, so that copies of the table stay valid. */
export interface Lease {
  readonly id: number;
  readonly ttlMs: number;
  readonly expiresAtMs: number;
  /** Granted to the cluster itself. Hidden from users' commands, which could otherwise end a worker's registration. */
  readonly isReserved: boolean;
}

/**
 * All leases, and the keys that are deleted when they end. Time advances with commands only, so every member ends the
 * same leases at the same log entry.
 */
export class LeaseTable {
  /** Cluster time: the highest time of any command so far. */
  clockMs = 0;
  /**
   * The next sequential lease id. These ids are never reused, so a delayed command of an old session cannot reach a new
   * one. For random ids, reuse is sufficiently unlikely.
   */
  nextId = 1;
  /** A lease with an owner was seen. From then on all directors must support `openLease`. */
  hasOwned = false;
  leases = new SortedMap<number, Lease>(compareNumbers);
  private readonly cache = new IdCache<Lease>();
  private deadlines = new SortedMap<Lease, true>(compareDeadlines);
  /** The keys of each lease. Omitted from copies, because it can be derived from the keys. */
  private readonly attached = new Map<number, SortedMap<string, true>>();
  /** During an incremental command: the previous keys of each lease that it has modified. */
  private attachedBefore: Map<number, SortedMap<string, true>> | undefined;
  /** Number of leases per user. Leases without an owner count together. Omitted from copies. */
  private readonly byOwner = new Map<LeaseOwner | undefined, number>();

  advance(nowMs: number): void {
    this.clockMs = Math.max(this.clockMs, nowMs);
  }

  /** @throws CommandRejection `KV_FULL`; some leases beyond the limit for users are reserved for the cluster */
  grant(ttlMs: number, isReserved: boolean): Lease {
    // Skip ids that users have chosen.
    while (this.leases.get(this.nextId) !== undefined) this.nextId += 1;
    const lease = this.create(this.nextId, ttlMs, isReserved);
    this.nextId += 1;
    return lease;
  }

  /** Creates a user's lease with a user-chosen id. @throws CommandRejection `KV_LEASE_EXISTS`, `KV_FULL` */
  createAs(id: number, ttlMs: number): Lease {
    if (this.leases.get(id) !== undefined)
      throw new CommandRejection('KV_LEASE_EXISTS', `the lease ${id} already exists`);
    return this.create(id, ttlMs, false);
  }

  /** Like {@link grant}, for a user's lease with a random id. If it is in use, the next free one is taken. */
  open(drawnId: number, ttlMs: number): Lease {
    let id = drawnId;
    while (this.leases.get(id) !== undefined) id = nextLeaseId(id);
    return this.create(id, ttlMs, false);
  }

  private create(id: number, ttlMs: number, isReserved: boolean): Lease {
    const leasesMax = isReserved ? LIMITS.kvLeasesMax : LIMITS.kvLeasesMax - LIMITS.kvClusterLeases;
    if (this.leases.size >= leasesMax) {
      throw new CommandRejection('KV_FULL', `there are ${this.leases.size} leases; no more are allowed`);
    }
    const lease = { id, ttlMs, expiresAtMs: this.clockMs + ttlMs, isReserved };
    this.add(lease);
    return lease;
  }

  /**
   * Whether a user may have another lease. No user may hold more leases than remain free, so some are always left for
   * others.
   *
   * @param added answers as if the user had this many more
   */
  isBelowQuota(owner: LeaseOwner | undefined, added = 0): boolean {
    const free = LIMITS.kvLeasesMax - LIMITS.kvClusterLeases - this.leases.size;
    return (this.byOwner.get(owner) ?? 0) + added < free - added;
  }

  has(id: number, isUser: boolean): boolean {
    const lease = this.get(id);
    return lease !== undefined && !(isUser && lease.isReserved);
  }

  /** @throws CommandRejection `KV_LEASE_UNKNOWN` */
  find(id: number, isUser: boolean): Lease {
    const lease = this.get(id);
    if (lease === undefined || (isUser && lease.isReserved))
      throw new CommandRejection('KV_LEASE_UNKNOWN', `lease ${id} does not exist or has ended`);
    return lease;
  }

  /** @throws CommandRejection `KV_LEASE_UNKNOWN` */
  keepAlive(id: number, isUser: boolean): Lease {
    const before = this.find(id, isUser);
    const lease = { ...before, expiresAtMs: this.clockMs + before.ttlMs };
    this.deadlines.delete(before);
    this.add(lease);
    return lease;
  }

  /** Adds a lease, or replaces the one with the same id. */
  add(lease: Lease): void {
    const { size } = this.leases;
    this.leases.set(lease.id, lease);
    if (this.leases.size > size) this.count(lease, 1);
    this.cache.forget(lease.id);
    this.deadlines.set(lease, true);
    this.hasOwned ||= isOwnedLease(lease.id);
  }

  /** Removes a lease. The caller deletes its keys. */
  end(id: number): void {
    const lease = this.leases.get(id);
    if (lease === undefined) return;
    this.leases.delete(id);
    this.count(lease, -1);
    this.cache.forget(id);
    this.deadlines.delete(lease);
    this.attached.delete(id);
  }

  /** The expired lease that expired first; `undefined` when none has expired. */
  firstExpired(): Lease | undefined {
    const lease = this.deadlines.first()?.[0];
    return lease !== undefined && lease.expiresAtMs <= this.clockMs ? lease : undefined;
  }

  /** The leases that have expired at a cluster time, in the order of their expiry. */
  *expiredAt(nowMs: number): Generator<Lease> {
    for (const [lease] of this.deadlines.entries()) {
      if (lease.expiresAtMs > nowMs) return;
      yield lease;
    }
  }

  /** Cluster time at which the next lease expires; `Infinity` without leases. */
  nextExpiryMs(): number {
    return this.deadlines.first()?.[0].expiresAtMs ?? Number.POSITIVE_INFINITY;
  }

  /** Users' leases in id order, starting at `fromId`. */
  ofUsers(fromId = 0, limit = Number.POSITIVE_INFINITY): Lease[] {
    const leases: Lease[] = [];
    for (const [, lease] of this.leases.entries(fromId)) {
      if (leases.length === limit) break;
      if (!lease.isReserved) leases.push(lease);
    }
    return leases;
  }

  attach(id: number, key: string): void {
    if (id === 0) return;
    const keys = this.attached.get(id) ?? new SortedMap(compareKeys);
    this.keepBefore(id, keys);
    keys.set(key, true);
    this.attached.set(id, keys);
  }

  detach(id: number, key: string): void {
    const keys = id === 0 ? undefined : this.attached.get(id);
    if (keys === undefined) return;
    this.keepBefore(id, keys);
    keys.delete(key);
  }

  keyCount(id: number): number {
    return this.attached.get(id)?.size ?? 0;
  }

  hasOwnKeys(id: number): boolean {
    const [first] = this.attached.get(id)?.entries(OWN_PREFIX) ?? [];
    return first?.[0].startsWith(OWN_PREFIX) === true;
  }

  /** In key order. */
  keysOf(id: number): string[] {
    return this.attached.get(id)?.keys() ?? [];
  }

  /** Set during an incremental command, whose changes {@link committedKeysOf} then does not see. */
  set isInSteps(isInSteps: boolean) {
    this.attachedBefore = isInSteps ? new Map() : undefined;
  }

  committedKeysOf(id: number): string[] {
    return this.attachedBefore?.get(id)?.keys() ?? this.keysOf(id);
  }

  /** A point-in-time copy without the keys. */
  copy(): LeaseTable {
    const copy = new LeaseTable();
    copy.clockMs = this.clockMs;
    copy.nextId = this.nextId;
    copy.leases = this.leases.copy();
    copy.deadlines = this.deadlines.copy();
    return copy;
  }

  private keepBefore(id: number, keys: SortedMap<string, true>): void {
    if (this.attachedBefore?.has(id) === false) this.attachedBefore.set(id, keys.copy());
  }

  private count({ id, isReserved }: Lease, by: 1 | -1): void {
    if (isReserved) return;
    const owner = ownerOfLease(id);
    const count = (this.byOwner.get(owner) ?? 0) + by;
    if (count === 0) this.byOwner.delete(owner);
    else this.byOwner.set(owner, count);
  }

  private get(id: number): Lease | undefined {
    const recent = this.cache.get(id);
    if (recent !== undefined) return recent;
    const found = this.leases.get(id);
    if (found !== undefined) this.cache.set(found);
    return found;
  }
}

function compareDeadlines(a: Lease, b: Lease): number {
  return a.expiresAtMs - b.expiresAtMs || a.id - b.id;
}
