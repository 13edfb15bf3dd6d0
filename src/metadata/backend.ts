import type { AbortSource } from '../base/index.js';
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
  /** Like {@link execute}, for a list of puts (see `countPuts`), of which those to one key are executed in order. */
  executeAll(requests: Uint8Array, timeoutMs: number, settle: AttemptSettle, priority: WritePriority): void;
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
  /** Whether the last director that was asked knew of no leader. */
  readonly isLeaderless?: boolean;
  /** Whether a director answers and names a leader. */
  readonly hasLeader?: boolean;
}

export interface AttemptSettle extends CommandSettle {
  /** Cancels the attempt at the director. */
  readonly signal?: AbortSource | undefined;
}

export interface MetadataWatchRequest {
  readonly range: KeyRange;
  /** The first revision to deliver. `undefined`: all changes after the writes acknowledged so far. */
  readonly fromRevision: number | undefined;
  readonly withPrevious: boolean;
}
