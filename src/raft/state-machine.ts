import type { RpcError } from '../base/index.js';
import type { LogIndex } from './log-entry.js';

/**
 * The state that a Raft group replicates. Every member applies the same commands in the same order, so the result must
 * depend on nothing else: not on a clock, not on randomness, not on an iteration order that differs between runs.
 *
 * `apply` runs on the event loop between network and disk work, so it should be short.
 */
export interface StateMachine {
  /**
   * Applies the commands of the entry at `index`, in order, and returns one reply for each. It must not throw, because
   * it would throw on every member: report an undecodable or rejected command in its reply.
   *
   * @param repliesWanted false when nobody on this member waits for the replies; the result is ignored then. The state
   * must not depend on it. Default true
   */
  apply(index: LogIndex, commands: readonly Uint8Array[], repliesWanted?: boolean): readonly Uint8Array[];
  /**
   * A faster variant of `apply`, which is called instead when the state machine has it. It reads the commands from one
   * encoded list, so that no array of views has to be made. `commands` is a well-formed list (`encodeByteList`) that
   * must be neither changed nor kept. Returns the encoded list of the replies, which belongs to the caller.
   */
  applyList?(index: LogIndex, commands: Uint8Array, repliesWanted: boolean): Uint8Array;
  /**
   * A variant of `applyList` for commands that may take long, which is called instead when the state machine has it. It returns the
   * replies, or steps whose last one returns them. The event loop runs between two steps, so heartbeats continue, and reads must not
   * see a partly applied command then. `commands` stays valid, and neither another entry nor `snapshot` comes before the last step.
   * `restore` may come instead of the remaining steps.
   */
  applyInSteps?(
    index: LogIndex,
    commands: Uint8Array,
    repliesWanted: boolean,
  ): Uint8Array | Iterator<void, Uint8Array, void>;
  /**
   * Whether the command is still accepted when the disk or the memory is full, because it frees space or keeps something alive.
   * The leader has a reserve in its log for such commands. Without this method there are none.
   */
  mayUseReserve?(command: Uint8Array): boolean;
  /**
   * Returns the error for commands when the leader is out of memory; otherwise `undefined`. Called for each command.
   */
  whyFull?(): RpcError | undefined;
  /** Whether later commands may be applied before this large one, instead of waiting for its transfer. @internal */
  mayBeOvertaken?(command: Uint8Array): boolean;
  /** Returns the filter for one leadership. With it, a new leader applies its log before it proposes anything. @internal */
  retryFilter?(): RetryFilter;
  /**
   * Takes a snapshot of the current state. The chunks are read later, while `apply` continues, and must not show its
   * effects. The machine may reuse the memory of a chunk when the next one is read.
   */
  snapshot(): AsyncIterable<Uint8Array>;
  /** Replaces the state by that of a snapshot. `apply` is not called until this has resolved. */
  restore(chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

/** Keeps a leader from appending a command that its log already has. */
export interface RetryFilter {
  /**
   * Returns the encoded list of commands to append for `commands`, which must have the same effects and replies.
   *
   * @param pendingIndex all entries before it have been applied
   */
  shorten(commands: Uint8Array, pendingIndex: number): Uint8Array;
  /** The latest result of `shorten` has been appended. */
  appended(index: number): void;
}
