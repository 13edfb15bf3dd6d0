import type { Consistency, WritePriority } from '../../raft/index.js';
import type { MetadataEntry, MetadataValue } from './entry.js';
import type { KeySelector } from './keys.js';
import type { MetadataLease } from './lease.js';
import type { HeldLeases } from './recipes/held-leases.js';
import type { Transaction, TransactionResult } from './transaction.js';
import type { MetadataWatch, WatchKeysOptions } from './watch.js';

/** Options that every call has. */
export interface MetadataCallOptions {
  /** Timeout of the whole call in milliseconds, retries included. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting for the call. A write may be executed nevertheless. */
  readonly signal?: AbortSignal | undefined;
}

export interface ReadOptions extends MetadataCallOptions {
  /**
   * How recent the answer has to be. Default: what the directors are configured with, which is `linearizable` unless
   * changed. Any director answers an `eventual` read at once.
   */
  readonly consistency?: Consistency | undefined;
  /** Reads the state as it was after this revision, if the history reaches back that far. Default: the latest state. */
  readonly revision?: number | undefined;
}

export interface WriteOptions extends MetadataCallOptions {
  /**
   * Executes the write once, however often it has to be sent (default). False saves the store a little memory and work
   * for each write. Then the loss of a connection or a leader is an error (`PROPOSAL_UNKNOWN`, `CONNECTION_LOST`) that
   * the caller has to deal with.
   */
  readonly exactlyOnce?: boolean | undefined;
  /**
   * Default `normal`. The directors execute `high` writes before others that wait. Use `low` for imports and other work that
   * may take its time: other writes hardly notice it, and locks and leases are never kept waiting. It is slower while others
   * write too, so give it a longer `timeoutMs`.
   */
  readonly priority?: WritePriority | undefined;
}

export interface PutOptions extends WriteOptions {
  /**
   * The key is deleted when this lease (or the one with this id) ends. Default: none, even if the key had one before.
   */
  readonly lease?: number | { readonly id: number } | undefined;
  /** Returns the entry that was there before. */
  readonly returnPrevious?: boolean | undefined;
}

export interface PutResult {
  /** The revision of this change. */
  readonly revision: number;
  readonly previous: MetadataEntry | undefined;
}

export interface DeleteOptions extends WriteOptions {
  /** Returns the entries that were deleted. */
  readonly returnPrevious?: boolean | undefined;
}

export interface DeleteResult {
  readonly revision: number;
  /** Number of keys that were deleted. */
  readonly deleted: number;
  readonly previous: readonly MetadataEntry[];
}

export interface RangeKeysOptions extends ReadOptions {
  /** Maximum number of entries. Default: as many as fit into one reply (2 MiB). */
  readonly limit?: number | undefined;
  readonly keysOnly?: boolean | undefined;
}

export interface RangeResult {
  /** In key order. */
  readonly items: readonly MetadataEntry[];
  /** There are keys after the last item; `entries` reads them all. */
  readonly more: boolean;
  /** The store's revision at the time of the read. A watch from the next revision on misses nothing. */
  readonly revision: number;
}

/** The methods of `Metadata` that locks and elections are made of. */
export interface MetadataApi {
  /** @internal */
  readonly heldLeases?: HeldLeases;
  put(key: string, value: MetadataValue, options?: PutOptions): Promise<PutResult>;
  range(keys: KeySelector, options?: RangeKeysOptions): Promise<RangeResult>;
  entries(keys: KeySelector, options?: RangeKeysOptions): AsyncIterable<MetadataEntry>;
  txn(transaction: Transaction, options?: WriteOptions): Promise<TransactionResult>;
  lease(ttlMs: number, options?: WriteOptions): Promise<MetadataLease>;
  watch(keys: KeySelector, options?: WatchKeysOptions): MetadataWatch;
}
