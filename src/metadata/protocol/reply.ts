import type { RpcReason } from '../../base/index.js';
import type { KeyValue } from './key-value.js';

export interface PutReply {
  readonly type: 'put';
  readonly previous: KeyValue | undefined;
}

export interface DeleteReply {
  readonly type: 'delete';
  readonly deleted: number;
  /** The deleted items if they were requested, as many as fit into `kvReplyBytesMax`. */
  readonly previous: readonly KeyValue[];
}

export interface RangeReply {
  readonly type: 'range';
  readonly items: readonly KeyValue[];
  /** The number of items; for `countOnly` and `countsAll` the number of keys in the range. */
  readonly count: number;
  /** The range has keys beyond the last item. */
  readonly more: boolean;
  /** The key at which the rest of the range begins, if `skippedMax` has ended the reply. It is not encoded. */
  readonly next?: string;
}

export type TxnOpReply = PutReply | DeleteReply | RangeReply;

export interface TxnReply {
  readonly type: 'txn';
  readonly succeeded: boolean;
  readonly replies: readonly (TxnOpReply | TxnReply)[];
}

export interface LeaseReply {
  readonly type: 'lease';
  readonly lease: number;
  readonly ttlMs: number;
  /** Time until the lease expires, by the store's clock. */
  readonly remainingMs: number;
  /** The keys that are attached to the lease, in key order, if requested. */
  readonly keys: readonly string[];
}

export type KvAnswer =
  | TxnOpReply
  | TxnReply
  | LeaseReply
  /** `keys` is the number of keys that were deleted with the lease. */
  | { readonly type: 'revoked'; readonly keys: number }
  | { readonly type: 'expired'; readonly leases: readonly number[]; readonly more: boolean }
  /**
   * `more`: memory of old states is still to be reclaimed. Later commands do that; proposing this one again speeds it
   * up.
   */
  | { readonly type: 'compacted'; readonly more: boolean }
  | { readonly type: 'error'; readonly reason: RpcReason; readonly message: string };

/** The answer to one command, and the store's revision after it. */
export interface KvReply {
  readonly revision: number;
  readonly answer: KvAnswer;
}
