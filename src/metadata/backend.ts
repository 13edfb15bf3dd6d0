import type { AbortSource, ByteWriter } from '../base/index.js';
import type { CommandSettle, WritePriority } from '../raft/index.js';
import type { KeyRange } from './protocol/key-value.js';
import type { WatchMessage } from './protocol/watch-codec.js';
import type { AskedConsistency } from './read-policy.js';

/**
 * Executes the requests of `Metadata`: over the network on a client (`RemoteBackend`), in-process on a director
 * (`LocalBackend`). Each method makes one attempt; the caller decides whether to retry.
 */
export interface MetadataBackend extends LeaderView {
  /**
   * Proposes an encoded request. Resolves with the encoded reply, which may be an error reply.
   *
   * @param timeoutMs greater than 0
   */
  execute(request: Uint8Array, timeoutMs: number, settle: AttemptSettle, priority: WritePriority): void;
  /**
   * Proposes a put that may be batched with other puts in one call; if that call fails, all of them fail. Not
   * implemented by backends that make no network calls.
   *
   * @throws RpcError `KV_INVALID` when the put cannot be encoded
   */
  executeShared?(put: SharedPut, timeoutMs: number, priority: WritePriority): void;
  /** Reads a range. Resolves with the encoded reply, which may be an error reply. */
  range(request: Uint8Array, consistency: AskedConsistency, timeoutMs: number, settle: CommandSettle): void;
  /**
   * Yields the messages of a watch; start iterating immediately. Throws when the watch fails, and may throw when
   * `signal` is aborted.
   */
  watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage>;
  /** See `Directors.onNewHistory`. A director's own store has one history. */
  onNewHistory?(listener: () => void): () => void;
  close(): Promise<void>;
}

/** What a backend knows about the leader. */
export interface LeaderView {
  /** The director that receives the next command. */
  readonly leader?: string;
  /** Whether the last director that was asked knew of no leader. */
  readonly isLeaderless?: boolean;
  /** Whether a director answers and names a leader. */
  readonly hasLeader?: boolean;
}

export interface AttemptSettle extends CommandSettle {
  /** Cancels the attempt at the director. */
  readonly signal?: AbortSource | undefined;
}

/** A put that may be batched with others; see `countPuts`. */
export interface SharedPut extends AttemptSettle {
  /** Upper bound for the length of the encoded request. */
  readonly bytesMax: number;
  /** Appends the encoded request to `to`. @throws RpcError `KV_INVALID` */
  write(to: ByteWriter): void;
  /**
   * Called with the encoded request before it is sent alone, and before `reject`, so that a retry sends the same bytes.
   */
  keep(request: Uint8Array): void;
  /** Called before the put is sent in a call that may outlast it. It must then time out by itself. */
  watchDeadline(): void;
  /** Like `resolve`, for the reply in bytes `from` to `to` of `replies`. */
  resolveFrom(replies: Uint8Array, from: number, to: number): void;
}

export interface MetadataWatchRequest {
  readonly range: KeyRange;
  /** The first revision to deliver. `undefined`: all changes after the writes acknowledged so far. */
  readonly fromRevision: number | undefined;
  readonly withPrevious: boolean;
}
