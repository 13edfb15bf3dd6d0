import { type Clock, RpcError } from '../../../base/index.js';
import type { MetadataApi } from '../api.js';
import type { MetadataEntry, MetadataValue } from '../entry.js';
import { acquire, lostSignal } from './lock.js';
import { LockQueue, leaseLost, type QueuePlace } from './lock-queue.js';

export interface CampaignOptions {
  /** After how many milliseconds a leader that has died is replaced. Default 10,000. */
  readonly ttlMs?: number | undefined;
  /** Maximum time to wait, in milliseconds. Default: no limit. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Elects one of many processes as the leader, and another one when it is gone. It is for processes of the application,
 * and has nothing to do with which director leads.
 */
export class MetadataElection {
  readonly name: string;
  private readonly metadata: MetadataApi;
  private readonly clock: Clock;
  private readonly queue: LockQueue;
  private leadership: MetadataLeadership | undefined;

  constructor(metadata: MetadataApi, clock: Clock, name: string, prefix: string) {
    this.metadata = metadata;
    this.clock = clock;
    this.name = name;
    this.queue = new LockQueue(metadata, prefix);
  }

  /**
   * Waits until this process is elected.
   *
   * @param value what others can see of the leader, for example its address
   * @throws RpcError `DEADLINE` after `timeoutMs`, `LOCK_LOST`, `CANCELLED_BY_CALLER`, and as writes do
   */
  async campaign(value: MetadataValue, options: CampaignOptions = {}): Promise<MetadataLeadership> {
    const place = await acquire(this.queue, { ...options, value }, this.clock);
    this.leadership = new MetadataLeadership(this.metadata, this.name, place);
    return this.leadership;
  }

  /** The leader's entry, with the value that it campaigned with or proclaimed last; `undefined` without a leader. */
  async leader(options: { readonly signal?: AbortSignal | undefined } = {}): Promise<MetadataEntry | undefined> {
    return (await this.queue.places(options.signal, ['read'])).places[0];
  }

  /**
   * Yields the leader, and again after every change of the leader or of its value; `undefined` while there is none.
   * Ends when the loop is left or the signal is aborted. A leader that is replaced quickly may be skipped.
   */
  async *observe(
    options: { readonly signal?: AbortSignal | undefined } = {},
  ): AsyncGenerator<MetadataEntry | undefined, void, undefined> {
    const { signal } = options;
    let lastYielded = NOTHING_YIELDED;
    while (signal?.aborted !== true) {
      const { places, revision } = await this.queue.places(signal);
      try {
        for await (const leader of this.leaders(places, revision + 1, signal)) {
          const change = leader?.modRevision ?? 0;
          if (change !== lastYielded) yield leader;
          lastYielded = change;
        }
        return;
      } catch (thrown) {
        // The history no longer has the changes that are due, so the state is read again.
        if (RpcError.from(thrown).reason !== 'KV_COMPACTED') throw thrown;
      }
    }
  }

  /** Ends the leadership that {@link campaign} of this object won last, if it still lasts. */
  async resign(): Promise<void> {
    await this.leadership?.resign();
  }

  /** Yields the leader according to `places`, then after every batch of changes from `fromRevision` on. */
  private async *leaders(
    places: readonly MetadataEntry[],
    fromRevision: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<MetadataEntry | undefined, void, undefined> {
    const byKey = new Map(places.map((entry) => [entry.key, entry]));
    yield oldest(byKey.values());
    for await (const { events } of this.metadata
      .watch({ prefix: this.queue.prefix }, { fromRevision, signal, waitForRoom: true })
      .batches()) {
      for (const { key, entry } of events) {
        if (entry === undefined) byKey.delete(key);
        else byKey.set(key, entry);
      }
      yield oldest(byKey.values());
    }
  }
}

/** A leadership that was won. It lasts until {@link resign}, or until `lost` is aborted. */
export class MetadataLeadership implements AsyncDisposable {
  /** Larger than that of every earlier leader; see `MetadataLock.fencingToken`. */
  readonly fencingToken: number;
  /** Aborted with an `RpcError` `LOCK_LOST` before anyone else can be elected, also by a drain, but not by {@link resign}. */
  readonly lost: AbortSignal;
  /**
   * The leader's key in the store. During the leadership its `createRevision` equals `fencingToken`: compare them in
   * transactions that only the leader may make.
   */
  readonly key: string;
  private readonly metadata: MetadataApi;
  private readonly place: QueuePlace;
  private readonly what: string;

  constructor(metadata: MetadataApi, name: string, place: QueuePlace) {
    this.metadata = metadata;
    this.place = place;
    this.what = `election ${JSON.stringify(name)}`;
    this.key = place.key;
    this.fencingToken = place.revision;
    this.lost = lostSignal(place, this.what);
  }

  /**
   * Whether this process certainly leads now. It is computed from the clock, so it is right even if timers are late.
   */
  get isHeld(): boolean {
    return this.place.lease.isHeld;
  }

  /** Changes the value that others can see. @throws RpcError `LOCK_LOST` when this process no longer leads */
  async proclaim(value: MetadataValue): Promise<void> {
    const { key, revision, lease } = this.place;
    const { succeeded } = await this.metadata.txn({
      if: [{ key, createRevision: revision }],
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

/** Stands for the revision of a leader before the first one was yielded. */
const NOTHING_YIELDED = -1;
