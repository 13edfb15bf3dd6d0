import type { ByteWriter } from '../base/index.js';
import type { CommandSettle, WritePriority } from '../raft/index.js';
import type { KeyRange } from './protocol/key-value.js';
import type { WatchMessage } from './protocol/watch-codec.js';
import type { AskedConsistency } from './read-policy.js';

/**
 * Executes the requests of `Metadata`: over the network at a client (`RemoteBackend`), in the same process at a
 * director (`LocalBackend`). Each method makes one attempt; the caller decides whether to try again.
 */
export interface MetadataBackend {
  /**
   * Proposes an encoded request. Resolves with the bytes of the reply, which may be an error answer.
   *
   * @param timeoutMs above 0
   */
  execute(request: Uint8Array, timeoutMs: number, settle: CommandSettle, priority: WritePriority): void;
  /**
   * Proposes a put that may share one call with other puts; an error of that call is reported to all of them. Missing
   * where requests need no calls.
   *
   * @throws RpcError `KV_INVALID` when the put cannot be encoded
   */
  executeShared?(put: SharedPut, timeoutMs: number, priority: WritePriority): void;
  /** Reads a range. Resolves with the bytes of the reply, which may be an error answer. */
  range(request: Uint8Array, consistency: AskedConsistency, timeoutMs: number, settle: CommandSettle): void;
  /** Yields the messages of a watch; read them at once. Throws when the watch breaks, and may throw when `signal` is aborted. */
  watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage>;
  close(): Promise<void>;
}

/** A put that may be sent in one list with others; see `countPuts`. */
export interface SharedPut extends CommandSettle {
  /** Upper bound for the length of the encoded request. */
  readonly bytesMax: number;
  /** Appends the encoded request to `to`. @throws RpcError `KV_INVALID` */
  write(to: ByteWriter): void;
  /**
   * Called with the encoded request before it is sent alone, and before `reject`, so that a retry sends the same bytes.
   */
  keep(request: Uint8Array): void;
  /** Like `resolve`, for a reply that lies in `replies` from byte `from` up to byte `to`. */
  resolveFrom(replies: Uint8Array, from: number, to: number): void;
}

export interface MetadataWatchRequest {
  readonly range: KeyRange;
  /** First revision whose events are wanted. `undefined`: everything that changes after what is acknowledged now. */
  readonly fromRevision: number | undefined;
  readonly withPrevious: boolean;
}
