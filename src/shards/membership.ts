import { isPermanentRejection, onAbort, pause, RpcError, type Timer, waitAtMost } from '../base/index.js';
import type { Metadata, MetadataEntry, MetadataLease, MetadataMirror, Transaction } from '../metadata/index.js';
import { NodeService } from '../node/index.js';
import { methodRef } from '../rpc/index.js';
import type { WorkerHost } from '../worker/index.js';
import { OWNERS_FORMAT, type OwnerRecord, type Owners } from './owners.js';
import type { ShardSettings } from './settings.js';

/** What a worker runs for one claim on a shard. */
export interface OwnedShard {
  readonly number: number;
  /** The revision of the claim, which is higher for every later owner. */
  readonly token: number;
  /** Whether it has stopped for good, so that its claim may be deleted. */
  readonly isReleased: boolean;
  /** Stops it without waiting for its calls, because another worker may own the shard. */
  drop(why: string): void;
}

export interface Plan {
  /** The free shards that this worker should claim. */
  readonly claims: readonly number[];
  /** Whether all members have their shares. */
  readonly isSettled: boolean;
}

/** A note to write or, without fields, to delete. `name` is its key in `Owners.notes`. */
export interface OwnersWrite<Fields> {
  readonly name: string;
  readonly fields: Fields | undefined;
}

/** What the memberships of one service on one worker share. */
export interface MembershipHost {
  readonly worker: WorkerHost;
  readonly settings: ShardSettings;
  /** Set in a drain: when the worker's shards have to be gone. */
  readonly drainEndMs: number | undefined;
}

/**
 * A worker's part in the ownership of a service's shards, for the lifetime of one lease. It mirrors the members and the claims,
 * and claims and releases shards as its subclass plans. Ownership is derived only from the mirror, so a write with an unknown
 * outcome needs no special handling.
 *
 * A draining or unready worker withdraws its member key, so that the others divide the shards. It keeps each claim until the
 * shard is released. If no member is left, a draining worker borrows the shards that its own calls need: it claims them without
 * being a member.
 */
export abstract class Membership<Shard extends OwnedShard = OwnedShard, Fields extends object = object> {
  /** The shards that this worker has claimed, by number. */
  readonly shards: (Shard | undefined)[];
  readonly lease: MetadataLease;
  readonly owners: Owners<Fields>;
  /** Resolves in a drain when no shard is left that another worker could take now, and when the membership ends. */
  readonly handedOver = Promise.withResolvers<void>();
  /** The shards to borrow as soon as they are free. */
  readonly wanted = new Set<number>();
  protected readonly worker: WorkerHost;
  protected readonly metadata: Metadata;
  private readonly ended = new AbortController();
  private readonly attachment: MembershipHost;
  /** The keys of workers that did not respond. One that was only paused writes new keys, and keeps those. */
  private readonly evicted = new WeakSet<OwnerRecord>();
  /** The entries that {@link owners} shows. */
  private readonly applied = new Map<string, MetadataEntry>();
  private mirror: MetadataMirror | undefined;
  private changed = Promise.withResolvers<void>();
  private writtenRevision = 0;

  constructor(attachment: MembershipHost, metadata: Metadata, lease: MetadataLease, owners: Owners<Fields>) {
    this.attachment = attachment;
    this.worker = attachment.worker;
    this.metadata = metadata;
    this.lease = lease;
    this.owners = owners;
    this.shards = Array.from({ length: owners.shardCount });
  }

  /**
   * Reads the owners. That has to happen under the lease, which is lost if the store begins a new history. Keys that were read
   * earlier could be of the former one.
   *
   * @throws RpcError as `Metadata.mirror`; FlotillaError `FORMAT_UNSUPPORTED`; Error if the directors do not start the watch
   */
  async load(signal: AbortSignal): Promise<void> {
    const mirror = await this.metadata.mirror(this.owners.prefix, { signal });
    this.mirror = mirror;
    // The others would give up shards for a member that cannot see them become free.
    const isWatching = mirror.isCurrent || (await waitAtMost(this.worker.clock, WATCH_MS, current(mirror), signal));
    if (!isWatching) throw new Error(NO_WATCH);
    this.catchUp(mirror);
  }

  /**
   * Runs until the lease is lost or {@link end} is called. The caller must call that afterwards in any case.
   *
   * @param onSettled called whenever all members have their shares
   */
  async run(onSettled: () => void): Promise<void> {
    if (this.lease.lost.aborted) return;
    onAbort(this.lease.lost, () => this.end());
    void this.evictDeadWorkers();
    await Promise.race([this.watchOwners(this.mirror as MetadataMirror), this.balance(onSettled)]);
  }

  get hasJoined(): boolean {
    return this.owners.members.has(this.lease.id);
  }

  /** Stops answering immediately. Only after this may the lease be revoked. */
  end(): void {
    this.ended.abort();
    this.mirror?.close();
    const stopped = `its worker has stopped serving ${this.attachment.settings.subject}`;
    for (const shard of this.shards) shard?.drop(this.lease.isHeld ? stopped : 'its worker could not renew its lease');
    this.handedOver.resolve();
    this.wake();
  }

  /** Plans again. */
  wake(): void {
    this.changed.resolve();
  }

  protected get isUnready(): boolean {
    return this.worker.unready() !== undefined;
  }

  /** Whether the worker is draining. */
  protected get isLeaving(): boolean {
    return this.attachment.drainEndMs !== undefined;
  }

  /** The wanted shards that this worker may claim now. */
  protected shardsToBorrow(): number[] {
    if (this.owners.members.size > 0) this.wanted.clear();
    return [...this.wanted].filter((shard) => !this.owners.claims.has(shard));
  }

  /** What this worker adds to its member key or to a claim. */
  protected abstract fieldsOf(kind: 'member' | 'claim'): Fields;

  /** Called when the claim on a shard has changed. With a token, the claim is this worker's, and the result is its shard. */
  protected abstract onClaim(number: number, token: number | undefined): Shard | undefined;

  /** Begins to release the shards that this worker should not keep. */
  protected abstract plan(): Plan;

  /** The notes that have yet to be written. */
  protected abstract pendingNotes(): readonly OwnersWrite<Fields>[];

  /** Whether a draining worker keeps a shard until its calls have ended, so that the handover does not wait for it. */
  protected abstract outlastsHandover(shard: Shard): boolean;

  /** A lease that allows for a debugger would block the shards for minutes after each restart of a worker. */
  private async evictDeadWorkers(): Promise<void> {
    const records = [...this.owners.members.values(), ...this.owners.claims.values()];
    const instances = new Set(records.flatMap(({ isEvictable, instance }) => (isEvictable && instance) || []));
    const probe = async (instance: string): Promise<void> => {
      if (await this.isRunning(instance)) return;
      // A worker that has just started may not be in the registry yet.
      await pause(this.worker.clock, PROBE_MS, this.ended.signal);
      if (await this.isRunning(instance)) return;
      for (const record of records) if (record.instance === instance) this.evicted.add(record);
      this.wake();
    };
    await Promise.all([...instances].map(probe));
  }

  private async isRunning(instance: string): Promise<boolean> {
    try {
      const reply = await this.worker.askWorker(instance, PING, {}, PROBE_MS);
      return (reply as { readonly instance?: string }).instance === instance;
    } catch (error) {
      return RpcError.from(error).reason === 'DRAINING';
    }
  }

  /** A worker that has lost its watch keeps serving its shards under the lease, but can neither claim nor release one. */
  private async watchOwners(mirror: MetadataMirror): Promise<void> {
    const { clock, logger } = this.worker;
    const { name, subject } = this.attachment.settings;
    const warn = (): void => logger.warn({ type: name, error: NO_WATCH }, `the worker cannot move ${subject}`);
    let warning: Timer | undefined;
    try {
      for await (const _ of mirror.changes()) {
        if (this.ended.signal.aborted) return;
        this.catchUp(mirror);
        warning?.cancel();
        warning = mirror.isCurrent ? undefined : clock.setTimer(WATCH_MS, warn, { unref: true });
      }
    } finally {
      warning?.cancel();
    }
  }

  private catchUp({ entries, revision }: MetadataMirror): void {
    const { applied } = this;
    for (const key of applied.keys()) if (!entries.has(key)) this.apply(key, undefined);
    for (const [key, entry] of entries) if (applied.get(key)?.modRevision !== entry.modRevision) this.apply(key, entry);
    this.owners.revision = revision;
    this.wake();
  }

  private apply(key: string, entry: MetadataEntry | undefined): void {
    if (entry === undefined) this.applied.delete(key);
    else this.applied.set(key, entry);
    const number = this.owners.apply(key, entry);
    if (number === undefined) return;
    this.shards[number]?.drop('its shard has lost its claim');
    this.shards[number] = this.onClaim(number, entry?.lease === this.lease.id ? entry.modRevision : undefined);
    if (this.shards[number] !== undefined) this.wanted.delete(number);
  }

  private async balance(onSettled: () => void): Promise<void> {
    const { signal } = this.ended;
    const isDone = (shard: Shard | undefined): boolean => !shard || shard.isReleased || this.outlastsHandover(shard);
    while (!signal.aborted) {
      this.changed = Promise.withResolvers();
      const transaction = this.owners.revision < this.writtenRevision ? undefined : this.nextStep(onSettled);
      if (this.isLeaving && this.shards.every(isDone)) this.handedOver.resolve();
      try {
        const result = transaction && (await this.metadata.txn(transaction, WRITE));
        if (result?.succeeded === true) this.writtenRevision = result.revision;
        // A condition fails only because of a change that the watch has yet to deliver.
        await this.changed.promise;
      } catch (thrown) {
        if (isPermanentRejection(RpcError.from(thrown))) throw thrown;
        await pause(this.worker.clock, RETRY_MS, signal);
      }
    }
  }

  /** Returns what has to be written next. A note comes before the release that it may explain. */
  private nextStep(onSettled: () => void): Transaction | undefined {
    const { claims, isSettled } = this.plan();
    if ((this.hasJoined || this.isUnready) && isSettled) onSettled();
    return (
      this.writeMember() ??
      this.deleteStale() ??
      this.writeNotes() ??
      this.release() ??
      this.claim([...claims, ...this.shardsToBorrow()])
    );
  }

  private writeMember(): Transaction | undefined {
    const takesShards = !this.isLeaving && !this.isUnready;
    if (this.hasJoined === takesShards) return undefined;
    const key = `${this.owners.prefix}members/${this.lease.id}`;
    const operation = this.hasJoined ? { delete: key } : this.put(key, this.fieldsOf('member'));
    return { if: [{ key, exists: this.hasJoined }], do: [operation] };
  }

  /**
   * Deletes the keys of evicted workers, and of this worker's earlier leases. Leases do not age while the directors are down, so
   * after an outage those keys would block their shards for another `leaseMs`.
   */
  private deleteStale(): Transaction | undefined {
    const { instance } = this.worker;
    const stale = [...this.owners.members.values(), ...this.owners.claims.values()]
      .filter((record) => record.lease !== this.lease.id && (record.instance === instance || this.evicted.has(record)))
      .slice(0, BATCH_MAX);
    if (stale.length === 0) return undefined;
    return {
      if: stale.map(({ key, createRevision }) => ({ key, createRevision })),
      do: stale.map(({ key }) => ({ delete: key })),
    };
  }

  private writeNotes(): Transaction | undefined {
    const notes = this.pendingNotes()
      .slice(0, BATCH_MAX)
      .map(({ name, fields }) => ({ key: `${this.owners.prefix}${name}`, fields }));
    if (notes.length === 0) return undefined;
    return {
      // A transaction that succeeds without a change has a revision that the watch never delivers.
      if: notes.flatMap(({ key, fields }) => (fields === undefined ? { key, exists: true } : [])),
      do: notes.map(({ key, fields }) => (fields === undefined ? { delete: key } : this.put(key, fields))),
    };
  }

  private release(): Transaction | undefined {
    const released = this.shards.filter((shard): shard is Shard => shard?.isReleased === true).slice(0, BATCH_MAX);
    if (released.length === 0) return undefined;
    return {
      if: released.map(({ number, token }) => ({ key: this.owners.claimKey(number), modRevision: token })),
      do: released.map(({ number }) => ({ delete: this.owners.claimKey(number) })),
    };
  }

  private claim(shards: readonly number[]): Transaction | undefined {
    const keys = shards.slice(0, BATCH_MAX).map((shard) => this.owners.claimKey(shard));
    if (keys.length === 0) return undefined;
    const fields = this.fieldsOf('claim');
    return { if: keys.map((key) => ({ key, exists: false })), do: keys.map((key) => this.put(key, fields)) };
  }

  private put(key: string, fields: Fields): NonNullable<Transaction['do']>[number] {
    const { id, instance } = this.worker;
    const { isEvictable } = this.attachment.settings;
    const json = { format: OWNERS_FORMAT, worker: id, instance, ...(isEvictable && { isEvictable }), ...fields };
    return { put: key, value: { json }, lease: this.lease.id };
  }
}

/** Resolves when a director is sending the changes, or the mirror is closed. */
async function current(mirror: MetadataMirror): Promise<void> {
  for await (const _ of mirror.changes()) if (mirror.isCurrent) return;
}

const PING = methodRef(NodeService, 'ping');
/** A handover must not wait behind the application's writes. */
const WRITE = { priority: 'high' } as const;
/** Maximum number of shards per transaction, which is limited to 128 operations. */
const BATCH_MAX = 64;
const RETRY_MS = 100;
const PROBE_MS = 1_000;
const WATCH_MS = 5_000;
const NO_WATCH = `no director has accepted the watch of the owners for ${WATCH_MS} ms; they may be at their limit on watches`;
