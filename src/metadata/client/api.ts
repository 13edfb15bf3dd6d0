import type { Consistency, WritePriority } from '../../raft/index.js';
import type { MetadataEntry, MetadataValue } from './entry.js';
import type { KeySelector } from './keys.js';
import type { MetadataLease } from './lease.js';
import type { MetadataMirror } from './mirror.js';
import type { HeldLeases } from './recipes/held-leases.js';
import type { Transaction, TransactionResult } from './transaction.js';
import type { MetadataWatch, WatchKeysOptions } from './watch.js';

/** Options common to all calls. */
export interface MetadataCallOptions {
  /** Timeout of the whole call in milliseconds, retries included. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting for the call. A write may still be executed. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends MetadataCallOptions {
  /**
   * How fresh the result must be. Default: the directors' setting, which is `linearizable` unless configured. Any
   * director answers an `eventual` read immediately, possibly with stale data.
   */
  readonly consistency?: Consistency | undefined;
  /** Reads the state as of this revision, unless it has been compacted. Default: the latest state. */
  readonly revision?: number | undefined;
}

export interface WriteOptions extends MetadataCallOptions {
  /**
   * Executes the write exactly once, however often it is retried (default). `false` saves the store a little memory and
   * work per write, but the caller must then handle the loss of a connection or leader (`PROPOSAL_UNKNOWN`,
   * `CONNECTION_LOST`).
   */
  readonly exactlyOnce?: boolean | undefined;
  /**
   * Default `normal`. Directors execute `high` writes before queued writes to other keys. Use `low` for imports and other
   * background work: it barely affects other writes and never delays locks and leases. It is slower under concurrent
   * writes, so give it a longer `timeoutMs`.
   */
  readonly priority?: WritePriority | undefined;
}

export interface PutOptions extends WriteOptions {
  /**
   * The key is deleted when this lease (or the one with this id) ends. Default: none, even if the key had one before.
   */
  readonly lease?: number | { readonly id: number } | undefined;
  /** Returns the previous entry. */
  readonly returnPrevious?: boolean | undefined;
}

export interface PutResult {
  /** The revision of this change. */
  readonly revision: number;
  readonly previous: MetadataEntry | undefined;
}

export interface DeleteOptions extends WriteOptions {
  /** Returns all the entries that were deleted. A range is read first, and `timeoutMs` applies to each of those reads too. */
  readonly returnPrevious?: boolean | undefined;
}

export interface DeleteResult {
  readonly revision: number;
  /** Number of keys that were deleted. */
  readonly deleted: number;
  readonly previous: readonly MetadataEntry[];
}

export interface RangeKeysOptions extends ReadOptions {
  /** Maximum number of entries. Default: all. */
  readonly limit?: number | undefined;
  readonly keysOnly?: boolean | undefined;
}

export interface RangeResult {
  /** In key order. */
  readonly items: readonly MetadataEntry[];
  /** More keys follow the last item, because of a `limit` or because this is not the last page. */
  readonly more: boolean;
  /** The revision whose state the items show. A watch that starts at the next revision misses no events. */
  readonly revision: number;
}

/** The methods of `Metadata` that locks and elections are built on. */
export interface MetadataApi {
  /** @internal */
  readonly heldLeases?: HeldLeases;
  put(key: string, value: MetadataValue, options?: PutOptions): Promise<PutResult>;
  range(keys: KeySelector, options?: RangeKeysOptions): Promise<RangeResult>;
  txn(transaction: Transaction, options?: WriteOptions): Promise<TransactionResult>;
  lease(ttlMs: number, options?: WriteOptions): Promise<MetadataLease>;
  watch(keys: KeySelector, options?: WatchKeysOptions): MetadataWatch;
  mirror(prefix: string, options?: MetadataCallOptions): Promise<MetadataMirror>;
}
