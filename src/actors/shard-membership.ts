import { deferred, isPermanentRejection, linkSignals, pause, RpcError, unsupportedFormat } from '../base/index.js';
import type { Metadata, MetadataEntry, MetadataLease, RangeResult, Transaction } from '../metadata/index.js';
import { SHARDS } from './definition/index.js';
import { Shard, type ShardHost } from './shard.js';
import { planFor } from './shares.js';
import { type ActorStore, claimKey, FORMAT, metadataStore } from './store.js';

interface ShardClaim {
  readonly worker: string;
  readonly lease: number;
}

/**
 * A worker's membership in an actor type for the lifetime of one lease. It watches the members and the shard claims,
 * and claims and releases shards until it has its share. Ownership is derived only from the watch, so a write with an
 * unknown outcome needs no special handling.
 */
export class ShardMembership {
  /** The shards that this worker has claimed, by number. */
  readonly shards: (Shard | undefined)[] = Array.from({ length: SHARDS });
  readonly lease: MetadataLease;
  readonly store: ActorStore;
  private readonly host: ShardHost;
  private readonly metadata: Metadata;
  private readonly claims: (ShardClaim | undefined)[] = Array.from({ length: SHARDS });
  /** The revision at which each member joined, by its lease. */
  private readonly members = new Map<number, number>();
  private readonly ended = new AbortController();
  private changed = deferred<void>();
  private seenRevision = 0;
  private writtenRevision = 0;
  private isLeaving = false;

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
      await Promise.race([this.watchOwners(), this.balance(onSettled)]);
    } finally {
      this.end();
    }
  }

  get hasJoined(): boolean {
    return this.members.has(this.lease.id);
  }

  ownerOf(shard: number): string | undefined {
    return this.claims[shard]?.worker;
  }

  /** Hands all shards over. */
  leave(): void {
    this.isLeaving = true;
    this.wake();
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
    const [, kind, digits] = /\/owners\/(members|shards)\/(\d+)$/.exec(key) ?? [];
    const number = Number(digits);
    const { format = 0, worker = '' } = entry?.json<{ format?: number; worker?: string }>() ?? { format: FORMAT };
    if (format !== FORMAT) throw unsupportedFormat(`the key ${key}`, format, FORMAT);
    if (kind === 'members') {
      if (entry === undefined) this.members.delete(number);
      else this.members.set(number, entry.createRevision);
    } else if (number < SHARDS) {
      this.claims[number] = entry && { worker, lease: entry.lease };
      this.shards[number]?.drop('its shard has lost its claim');
      const isOwn = entry?.lease === this.lease.id;
      this.shards[number] = isOwn ? new Shard(this.host, this, number, entry.modRevision) : undefined;
    }
  }

  private async balance(onSettled: () => void): Promise<void> {
    const { signal } = this.ended;
    while (!signal.aborted) {
      this.changed = deferred();
      const transaction = this.seenRevision < this.writtenRevision ? undefined : this.nextStep(onSettled);
      if (this.isLeaving && this.shards.every((shard) => shard === undefined || shard.isReleased)) return;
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
    const members = [...this.members].sort(([, a], [, b]) => a - b).map(([member]) => member);
    const owners = this.claims.map((claim) => claim?.lease);
    const { share, claims, isSettled } = planFor(lease, members, owners);
    if (isSettled) onSettled();
    const own = this.shards.filter((shard) => shard !== undefined);
    for (const shard of own.filter(({ isOpen }) => isOpen).slice(this.isLeaving ? 0 : share)) shard.close();

    const value = { json: { format: FORMAT, worker: worker.id } };
    const member = `${settings.prefix}owners/members/${lease}`;
    if (this.hasJoined === this.isLeaving) {
      const operation = this.isLeaving ? { delete: member } : { put: member, value, lease };
      return { if: [{ key: member, exists: this.isLeaving }], do: [operation] };
    }
    const keyOf = (shard: number): string => claimKey(settings.prefix, shard);
    const over = own.filter(({ isReleased }) => isReleased).slice(0, BATCH_MAX);
    if (over.length > 0) {
      return {
        if: over.map(({ number, token }) => ({ key: keyOf(number), modRevision: token })),
        do: over.map(({ number }) => ({ delete: keyOf(number) })),
      };
    }
    const keys = claims.slice(0, BATCH_MAX).map(keyOf);
    if (keys.length === 0) return undefined;
    return { if: keys.map((key) => ({ key, exists: false })), do: keys.map((put) => ({ put, value, lease })) };
  }
}

/** A handover must not wait behind the saves of busy actors. */
const WRITE = { priority: 'high' } as const;
/** Maximum number of shards per transaction, which is limited to 128 operations. */
const BATCH_MAX = 64;
const RETRY_MS = 100;
