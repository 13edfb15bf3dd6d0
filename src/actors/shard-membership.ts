import { isPermanentRejection, linkSignals, pause, RpcError } from '../base/index.js';
import type { Metadata, MetadataEntry, MetadataLease, RangeResult, Transaction } from '../metadata/index.js';
import { askWaiters } from './deadlocks.js';
import { SHARDS } from './definition/index.js';
import { meets, OWNERS_FORMAT, type OwnerRecord, Owners, type ShardGroup, type ShardNeed } from './owners.js';
import { Shard, type ShardHost } from './shard.js';
import { planFor } from './shares.js';
import { type ActorStore, claimKey, metadataStore } from './store.js';

/**
 * A worker's membership in an actor type for the lifetime of one lease. It watches the members and the shard claims,
 * and claims and releases shards until it has its share. Ownership is derived only from the watch, so a write with an
 * unknown outcome needs no special handling.
 *
 * An unready worker withdraws its member key, so the others divide the free shards. It keeps its claims on the shards
 * with active actors.
 *
 * A draining worker hands all its shards over. If no member is left to take them, it borrows those that its own calls need: it
 * claims each for a moment, without being a member.
 */
export class ShardMembership {
  /** The shards that this worker has claimed, by number. */
  readonly shards: (Shard | undefined)[] = Array.from({ length: SHARDS });
  readonly lease: MetadataLease;
  readonly store: ActorStore;
  readonly owners = new Owners();
  /** Resolves after {@link leave}, when only lingering and borrowed shards are left. */
  readonly handedOver = Promise.withResolvers<void>();
  private readonly host: ShardHost;
  private readonly metadata: Metadata;
  /** The needs that have yet to be written, by shard. */
  private readonly unwritten = new Map<number, ShardNeed>();
  /** When the claim on each shard last changed. */
  private readonly claimedAtMs: number[] = [];
  /** The keys of workers that did not respond. One that was only paused writes new keys, and keeps those. */
  private readonly evicted = new WeakSet<OwnerRecord>();
  /** The shards to borrow as soon as they are free. */
  private readonly wanted = new Set<number>();
  private readonly ended = new AbortController();
  private changed = Promise.withResolvers<void>();
  private seenRevision = 0;
  private writtenRevision = 0;
  /** When the streams of a draining worker are cut. */
  private leavesAtMs: number | undefined;
  private hasSurplus = false;

  /**
   * @param owners the keys under `owners/`
   * @throws FlotillaError `FORMAT_UNSUPPORTED`
   */
  constructor(host: ShardHost, metadata: Metadata, lease: MetadataLease, owners: RangeResult) {
    this.host = host;
    this.metadata = metadata;
    this.lease = lease;
    this.store = host.settings.store ?? metadataStore(metadata, host.settings.prefix);
    for (const entry of owners.items) this.apply(entry.key, entry);
    this.seenRevision = owners.revision;
  }

  /**
   * Runs until the lease is lost, {@link end} is called, or all shards are released after {@link leave}.
   *
   * @param onSettled called whenever all members have their shares
   */
  async run(onSettled: () => void): Promise<void> {
    try {
      void this.evictDeadWorkers();
      await Promise.race([this.watchOwners(), this.balance(onSettled)]);
    } finally {
      this.end();
    }
  }

  get hasJoined(): boolean {
    return this.owners.members.has(this.lease.id);
  }

  /** Asks that a shard move to a member that meets `need`. Returns false if there is none. */
  require(shard: number, need: ShardNeed): boolean {
    const { members, needs } = this.owners;
    const isMet = (each: ShardNeed): boolean => [...members.values()].some((member) => meets(member, each));
    if (!isMet(need)) return false;
    const present = needs.get(shard);
    if (present !== undefined && isMet(present)) {
      // After a method was renamed, old and new callers need different owners. Each gets the shard for a while.
      const owner = this.owners.memberOf(shard);
      const ownedMs = this.host.worker.clock.nowMs() - (this.claimedAtMs[shard] ?? 0);
      if (owner === undefined || !meets(owner, present) || ownedMs < OWNED_MS_MIN) return true;
    }
    this.unwritten.set(shard, need);
    this.wake();
    return true;
  }

  /** Hands a shard over after its running calls, if another member can take it. */
  offer(shard: Shard): void {
    if ([...this.owners.members.keys()].some((member) => member !== this.lease.id)) shard.close();
  }

  /** Hands all shards over. Streams that cannot resume get `graceMs`. */
  leave(graceMs: number): void {
    this.leavesAtMs = this.host.worker.clock.nowMs() + graceMs;
    // Replaces the deadlines of shards that already linger.
    for (const shard of this.shards) shard?.stay();
    this.wake();
  }

  /** After {@link leave}, claims a shard for a moment, unless there is a member to take it. */
  borrow(shard: number): void {
    this.wanted.add(shard);
    this.wake();
  }

  /** Lets the borrowed shards accept no more calls. */
  stopBorrowing(): void {
    this.wanted.clear();
    for (const shard of this.shards) if (shard?.isBorrowed === true) shard.close();
    this.wake();
  }

  onMovable(): void {
    if (this.hasSurplus) this.wake();
  }

  /** Stops answering immediately. Only after this may the lease be revoked. */
  end(): void {
    this.ended.abort();
    const why = this.lease.isHeld ? 'its worker has stopped serving actors' : 'its worker could not renew its lease';
    for (const shard of this.shards) shard?.drop(why);
    this.wake();
  }

  wake(): void {
    this.changed.resolve();
  }

  private get isLeaving(): boolean {
    return this.leavesAtMs !== undefined;
  }

  private get isUnready(): boolean {
    return this.host.worker.unready() !== undefined;
  }

  /** A lease that allows for a debugger would block the actors for minutes after each restart of a worker. */
  private async evictDeadWorkers(): Promise<void> {
    const { worker, settings } = this.host;
    const records = [...this.owners.members.values(), ...this.owners.claims.values()];
    const instances = new Set(records.flatMap(({ isEvictable, instance }) => (isEvictable && instance) || []));
    const ask = (instance: string) => askWaiters(worker, instance, settings.name, [], PROBE_MS);
    const probe = async (instance: string): Promise<void> => {
      try {
        // A worker that has just started may not be in the registry yet.
        await ask(instance).catch(() => pause(worker.clock, PROBE_MS, this.ended.signal).then(() => ask(instance)));
      } catch {
        for (const record of records) if (record.instance === instance) this.evicted.add(record);
        this.wake();
      }
    };
    await Promise.all([...instances].map(probe));
  }

  private async watchOwners(): Promise<void> {
    const { signal } = linkSignals(this.ended.signal, this.lease.lost);
    const keys = { prefix: `${this.host.settings.prefix}owners/` };
    const watch = this.metadata.watch(keys, { fromRevision: this.seenRevision + 1, signal });
    for await (const { events, revision } of watch.batches()) {
      if (signal.aborted) return;
      for (const { key, entry } of events) this.apply(key, entry);
      this.seenRevision = revision;
      this.wake();
    }
  }

  private apply(key: string, entry: MetadataEntry | undefined): void {
    const number = this.owners.apply(key, entry);
    if (number === undefined) return;
    this.claimedAtMs[number] = this.host.worker.clock.nowMs();
    this.shards[number]?.drop('its shard has lost its claim');
    const isOwn = entry?.lease === this.lease.id;
    const shard = isOwn ? new Shard(this.host, this, number, entry.modRevision) : undefined;
    this.shards[number] = shard;
    if (shard !== undefined && this.wanted.delete(number)) this.keepBriefly(shard);
  }

  /** The time is limited, so that the calls of other workers cannot prolong the drain. */
  private keepBriefly(shard: Shard): void {
    const giveBack = (): void => {
      shard.isBorrowed = false;
      this.wake();
    };
    shard.isBorrowed = true;
    this.host.worker.clock.setTimer(BORROWED_MS, giveBack, { unref: true });
  }

  private async balance(onSettled: () => void): Promise<void> {
    const { signal } = this.ended;
    while (!signal.aborted) {
      this.changed = Promise.withResolvers();
      const transaction = this.seenRevision < this.writtenRevision ? undefined : this.nextStep(onSettled);
      if (this.isLeaving) {
        const claimed = this.shards.filter((shard) => shard !== undefined);
        if (this.wanted.size === 0 && claimed.every(({ isReleased }) => isReleased)) return;
        if (claimed.every(({ isLingering, isBorrowed }) => isLingering || isBorrowed)) this.handedOver.resolve();
      }
      try {
        const result = transaction && (await this.metadata.txn(transaction, WRITE));
        if (result?.succeeded === true) this.writtenRevision = result.revision;
        // A condition fails only because of a change that the watch has yet to deliver.
        await this.changed.promise;
      } catch (thrown) {
        if (isPermanentRejection(RpcError.from(thrown))) throw thrown;
        await pause(this.host.worker.clock, RETRY_MS, signal);
      }
    }
  }

  /** Closes the shards beyond this worker's share, and returns what has to be written next. */
  private nextStep(onSettled: () => void): Transaction | undefined {
    const { settings, worker } = this.host;
    const { id: lease } = this.lease;
    this.hasSurplus = false;
    // A worker that has recovered keeps its shards until it is a member again.
    const isWithdrawn = !this.isLeaving && (this.isUnready || !this.hasJoined);
    const plans = isWithdrawn ? [] : this.owners.groups().map((group) => this.divide(group));
    if (this.isUnready) this.offerEmptyShards();
    if ((this.hasJoined || this.isUnready) && plans.every(({ isSettled }) => isSettled)) onSettled();

    const { version, methods, isEvictable } = settings;
    const writer = { format: OWNERS_FORMAT, worker: worker.id };
    const json = { ...writer, instance: worker.instance, version, ...(isEvictable && { isEvictable }) };
    const member = `${settings.prefix}owners/members/${lease}`;
    const takesShards = !this.isLeaving && !this.isUnready;
    if (this.hasJoined !== takesShards) {
      const operation = this.hasJoined
        ? { delete: member }
        : { put: member, value: { json: { ...json, methods } }, lease };
      return { if: [{ key: member, exists: this.hasJoined }], do: [operation] };
    }
    const stale = this.staleRecords().slice(0, BATCH_MAX);
    if (stale.length > 0) {
      return {
        if: stale.map(({ key, createRevision }) => ({ key, createRevision })),
        do: stale.map(({ key }) => ({ delete: key })),
      };
    }
    const keyOf = (shard: number): string => claimKey(settings.prefix, shard);
    const over = this.shards.filter((shard): shard is Shard => shard?.isReleased === true).slice(0, BATCH_MAX);
    if (over.length > 0) {
      return {
        if: over.map(({ number, token }) => ({ key: keyOf(number), modRevision: token })),
        do: over.map(({ number }) => ({ delete: keyOf(number) })),
      };
    }
    const keys = [...plans.flatMap(({ claims }) => claims), ...this.shardsToBorrow()].slice(0, BATCH_MAX).map(keyOf);
    if (keys.length > 0) {
      const value = { json };
      return { if: keys.map((key) => ({ key, exists: false })), do: keys.map((put) => ({ put, value, lease })) };
    }
    // If this write fails, the calls that wait for it ask again.
    const needs = [...this.unwritten].slice(0, BATCH_MAX).map(([shard, need]) => {
      this.unwritten.delete(shard);
      return { put: `${settings.prefix}owners/needs/${shard}`, value: { json: { ...writer, ...need } }, lease };
    });
    return needs.length === 0 ? undefined : { do: needs };
  }

  private shardsToBorrow(): number[] {
    if (this.owners.members.size > 0) this.wanted.clear();
    return [...this.wanted].filter((shard) => !this.owners.claims.has(shard));
  }

  private offerEmptyShards(): void {
    for (const shard of this.shards) if (shard?.isOpen === true && shard.actors.size === 0) this.offer(shard);
  }

  /** Gives up this worker's surplus in a group, and returns the shards that it should claim there. */
  private divide({ members, shards }: ShardGroup): { readonly claims: number[]; readonly isSettled: boolean } {
    const { settings, worker } = this.host;
    const own = shards.flatMap((number) => this.shards[number] ?? []).filter(({ isOpen }) => isOpen);
    if (this.isLeaving || !members.includes(this.lease.id)) {
      const { leavesAtMs } = this;
      const graceMs = leavesAtMs === undefined ? settings.handlerTimeoutMs : leavesAtMs - worker.clock.nowMs();
      for (const shard of own) if (!shard.isBorrowed) shard.leave(Math.max(0, graceMs));
      return { claims: [], isSettled: true };
    }
    const owners = shards.map((shard) => this.owners.claims.get(shard)?.lease);
    const { share, claims, isSettled } = planFor(this.lease.id, members, owners);
    // By default, balance is no reason to cut a stream. Shards that already linger come last, and so keep their deadlines.
    const held = own
      .filter(({ streamCount }) => streamCount > 0)
      .sort((a, b) => Number(a.isLingering) - Number(b.isLingering));
    const leaving = new Set(Number.isFinite(settings.streamGraceMs) ? held.slice(share) : []);
    for (const shard of own) {
      if (leaving.has(shard)) shard.leave(settings.streamGraceMs);
      else shard.stay();
    }
    // Idle shards move first, because a running call delays its whole shard.
    const movable = own.filter(({ streamCount }) => streamCount === 0).sort((a, b) => b.busyCount - a.busyCount);
    const kept = share - held.length;
    for (const shard of movable.slice(Math.max(0, kept))) shard.close();
    if (kept < 0) this.hasSurplus = true;
    return { claims: claims.map((index) => shards[index] as number), isSettled };
  }

  /**
   * The keys of evicted workers, and of this worker's earlier leases. Leases do not age while the directors are down, so
   * after an outage those keys would block their shards for another `leaseMs`.
   */
  private staleRecords(): OwnerRecord[] {
    const { instance } = this.host.worker;
    return [...this.owners.members.values(), ...this.owners.claims.values()].filter(
      (record) => record.lease !== this.lease.id && (record.instance === instance || this.evicted.has(record)),
    );
  }
}

/** A handover must not wait behind the saves of busy actors. */
const WRITE = { priority: 'high' } as const;
/** Maximum number of shards per transaction, which is limited to 128 operations. */
const BATCH_MAX = 64;
const RETRY_MS = 100;
/** Long enough for the calls that wait for a shard to find its owner. */
const OWNED_MS_MIN = 1_000;
/** Several times a client's maximum backoff. */
const BORROWED_MS = 1_000;
const PROBE_MS = 1_000;
