import { brandClass, type Clock, interruptible, linkSignals } from '../../../base/index.js';
import type { MetadataApi } from '../api.js';
import type { MetadataEntry, MetadataValue } from '../entry.js';
import type { MetadataMirror } from '../mirror.js';
import { WATCH_OPTIONS } from '../options.js';
import { acquire, lostSignal } from './lock.js';
import { LockQueue, leaseLost, type QueuePlace } from './lock-queue.js';

export interface CampaignOptions {
  /** Time until a dead leader is replaced, in milliseconds. Default 10,000. */
  readonly ttlMs?: number | undefined;
  /** Maximum time to wait, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Elects one of several application processes as leader, and another when that one is gone. It is unrelated to the Raft
 * leader of the directors.
 */
export class MetadataElection {
  readonly name: string;
  private readonly metadata: MetadataApi;
  private readonly clock: Clock;
  private readonly queue: LockQueue;
  private readonly outer: AbortSignal | undefined;
  private leadership: MetadataLeadership | undefined;

  /** @param outer the signal of the RPC that `metadata` is bound to @hidden */
  constructor(metadata: MetadataApi, clock: Clock, name: string, prefix: string, outer?: AbortSignal) {
    this.outer = outer;
    this.metadata = metadata;
    this.clock = clock;
    this.name = name;
    this.queue = new LockQueue(metadata, prefix);
  }

  /**
   * Waits until this process is elected.
   *
   * @param value the value that the leader publishes, for example its address
   * @throws RpcError `DEADLINE` after `timeoutMs`, `LOCK_LOST`, `CANCELLED_BY_CALLER`, or any write error
   */
  async campaign(value: MetadataValue, options: CampaignOptions = {}): Promise<MetadataLeadership> {
    const place = await acquire(this.queue, { ...options, value }, this.clock);
    this.leadership = new MetadataLeadership(this.metadata, this.name, place);
    return this.leadership;
  }

  /** The leader's entry, with the value that it campaigned with or proclaimed last; `undefined` without a leader. */
  async leader(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<MetadataEntry | undefined> {
    return (await this.queue.entries(options.signal, ['read'])).entries[0];
  }

  /**
   * Yields the leader, and again after every change of the leader or of its value; `undefined` while there is none.
   * Ends when the loop exits or the signal is aborted. A leader that is replaced quickly may be skipped.
   */
  observe(options: { readonly signal?: AbortSignal | undefined } = {}): Leaders {
    return interruptible((left) => this.observeUntil(options.signal, left));
  }

  private async *observeUntil(given: AbortSignal | undefined, left: AbortSignal): Leaders {
    const { signal, unlink } = linkSignals(WATCH_OPTIONS.read({ signal: given }).signal, left, this.outer);
    let candidates: MetadataMirror | undefined;
    try {
      if (signal.aborted) return;
      candidates = await this.metadata.mirror(this.queue.prefix, { signal });
      signal.addEventListener('abort', () => candidates?.close());
      let lastYielded: string | undefined;
      for await (const entries of candidates.changes()) {
        if (signal.aborted) return;
        const leader = oldest(entries.values());
        // Another history may use the same revision for another leader.
        const change = `${leader?.key} ${leader?.modRevision}`;
        if (change !== lastYielded) yield leader;
        lastYielded = change;
      }
    } finally {
      candidates?.close();
      unlink();
    }
  }

  /** Ends the leadership last won through {@link campaign} on this object, if it is still held. */
  async resign(): Promise<void> {
    await this.leadership?.resign();
  }
}

type Leaders = AsyncGenerator<MetadataEntry | undefined, void, undefined>;

/** A leadership that was won. It lasts until {@link resign}, or until `lost` is aborted. */
export class MetadataLeadership implements AsyncDisposable {
  static {
    brandClass(MetadataLeadership, 'MetadataLeadership');
  }

  /** Larger than that of every earlier leader; see `MetadataLock.fencingToken`. */
  readonly fencingToken: number;
  /** Aborted with an `RpcError` `LOCK_LOST` when the leadership is lost, but not by {@link resign}; see `MetadataLock.lost`. */
  readonly lost: AbortSignal;
  /**
   * The leader's key in the store. During the leadership its `createRevision` equals `fencingToken`: compare the two to
   * restrict a transaction to the leader.
   */
  readonly key: string;
  private readonly metadata: MetadataApi;
  private readonly place: QueuePlace;
  private readonly what: string;

  /** @hidden */
  constructor(metadata: MetadataApi, name: string, place: QueuePlace) {
    this.metadata = metadata;
    this.place = place;
    this.what = `election ${JSON.stringify(name)}`;
    this.key = place.key;
    this.fencingToken = place.revision;
    this.lost = lostSignal(place, this.what);
  }

  /** Whether this process is the leader; see `MetadataLock.isHeld`. */
  get isHeld(): boolean {
    return this.place.lease.isHeld;
  }

  /** Updates the published value. @throws RpcError `LOCK_LOST` when this process is no longer the leader */
  async proclaim(value: MetadataValue): Promise<void> {
    const { key, revision, lease } = this.place;
    if (lease.lost.aborted) throw this.lost.reason;
    const { succeeded } = await this.metadata.txn({
      if: [
        { key, createRevision: revision },
        { key, lease: lease.id },
      ],
      do: [{ put: key, value, lease }],
    });
    if (!succeeded) throw leaseLost(this.what);
  }

  /** Ends the leadership, so that another process can be elected. Idempotent. */
  async resign(): Promise<void> {
    await this.place.lease.revoke();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resign();
  }
}

function oldest(entries: Iterable<MetadataEntry>): MetadataEntry | undefined {
  let found: MetadataEntry | undefined;
  for (const entry of entries) if (found === undefined || entry.createRevision < found.createRevision) found = entry;
  return found;
}
