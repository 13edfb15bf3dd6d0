import type { AbortSource, Brand, NodeId, Settle } from '../base/index.js';
import type { LogIndex, Term } from './log-entry.js';

/** The id of a Raft group in its cluster. 0 is the metadata group; groups of users have 1 to 65,535. */
export type GroupId = Brand<number, 'GroupId'>;

/**
 * How recent the state must be that a read sees.
 *
 * - `linearizable`: the read sees every write that was acknowledged before it began. It costs one heartbeat round,
 *   which all waiting reads share.
 * - `lease`: the same guarantee, as long as the clocks of the members drift apart no faster than configured. A leader
 *   that holds a lease needs no round trip.
 * - `eventual`: the read sees the state of this member, which may be stale but is internally consistent.
 */
export type Consistency = 'linearizable' | 'lease' | 'eventual';

/**
 * `urgent` is for what the cluster itself needs. Commands that are `urgent` or `high` overtake waiting ones and do not wait
 * for a batch to fill. `low` ones wait for all others, and only one small entry of them is in progress at any time, so that
 * others hardly notice them.
 */
export type CommandPriority = 'urgent' | 'high' | 'normal' | 'low';

export interface ProposeOptions {
  /** Timeout in milliseconds, including the wait for a leader. Default: that of the group. */
  readonly timeoutMs?: number | undefined;
  /** Default `normal`. */
  readonly priority?: CommandPriority | undefined;
  /** The command stops waiting for a leader when its caller has cancelled. @internal */
  readonly caller?: { readonly signal?: AbortSource | undefined } | undefined;
}

/** Receives the state machine's reply to a command, or the error. */
export type CommandSettle = Settle<Uint8Array>;

export interface LeadershipView {
  readonly term: Term;
  readonly leader: NodeId | undefined;
  /**
   * This node leads the group, and its state machine has applied all entries of earlier terms. Only then may it write.
   */
  readonly isLeading: boolean;
}

/**
 * A Raft group as the rest of a director uses it. All methods work on every member; what only the leader can do is
 * forwarded to it, except by `submit` and `submitAll`.
 */
export interface ReplicatedGroup {
  readonly id: GroupId;
  readonly leadership: LeadershipView;
  /** The last entry that the state machine of this node has applied. */
  readonly appliedIndex: LogIndex;
  /**
   * Proposes a command at the leader, whichever node that is, and resolves with the state machine's reply once the
   * command is committed and applied.
   *
   * @throws RpcError `NO_LEADER` (not executed), `PROPOSAL_LOST` (not executed), `PROPOSAL_UNKNOWN` (may be executed),
   * `PROPOSALS_FULL`, `DISK_FULL`, `KV_TOO_LARGE`, `CLOSED`
   */
  propose(command: Uint8Array, options?: ProposeOptions): Promise<Uint8Array>;
  /**
   * Like `propose`, with callbacks and at this node only. Rejects with `NOT_LEADER` when it is not the leader.
   * `command` is not copied, so the caller must not change it afterwards.
   */
  submit(command: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void;
  /**
   * Like `submit`, for an encoded list of commands (`encodeByteList`). They stay together in one entry, in order,
   * and are answered by one encoded list of replies. The caller must not change `commands` afterwards.
   *
   * @param count the number of commands in the list, at least one
   */
  submitAll(commands: Uint8Array, count: number, options: ProposeOptions | undefined, settle: CommandSettle): void;
  /**
   * Resolves when the state machine of this node is recent enough to answer the read. For `eventual` that is
   * immediately.
   *
   * @throws RpcError `NO_LEADER`, `OVERLOADED`, `CLOSED`
   */
  readBarrier(consistency: Consistency, options?: { readonly timeoutMs?: number | undefined }): Promise<void>;
  /** Calls `listener` after every change of `leadership`. Returns a function that removes the listener. */
  onLeadership(listener: (view: LeadershipView) => void): () => void;
}
