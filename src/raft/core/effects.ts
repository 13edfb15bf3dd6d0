import type { HardState, LogEntry, LogIndex, MemberId, SnapshotMeta, Term } from '../log-entry.js';
import type { LogBatch } from '../log-store.js';
import type { ClusterConfig } from './membership/cluster-config.js';
import type { MessageAfterPersist, MessageNow, ReadId } from './message.js';

/** What the caller of the core has to do. The parts differ in when they may start. */
export interface Effects {
  /** Write this to the log store, in the order of the calls, and call `persisted(sequence)` when it is durable. */
  readonly persist: Persist | undefined;
  /** May be sent immediately, even before `persist` is durable. */
  readonly sendNow: readonly MessageNow[];
  /** May be sent as soon as the write with the number `sequence` and all earlier ones are durable. */
  readonly sendAfterPersist: AfterPersist;
  readonly apply: Apply;
  /** Answers to calls of `readIndex`. */
  readonly readStates: readonly ReadState[];
  readonly events: readonly RaftEvent[];
}

/** A write to the log store. */
export interface Persist extends LogBatch {
  /** Writes are numbered from 1. */
  readonly sequence: number;
}

export interface AfterPersist {
  /** The number of the last write so far; 0 when there was none. */
  readonly sequence: number;
  readonly messages: readonly MessageAfterPersist[];
}

/** What the state machine has to apply: the snapshot first, then the entries in order. */
export interface Apply {
  /** The state machine has to be restored from this snapshot. */
  readonly snapshot: SnapshotMeta | undefined;
  /**
   * Committed entries that are durable on this member. They include `noop` and `config` entries, so the indices have no
   * gaps.
   */
  readonly entries: readonly LogEntry[];
}

/** The answer to a `readIndex`: the read may use any state machine that has applied the log up to `index`. */
export type ReadState =
  | { readonly id: ReadId; readonly index: LogIndex }
  | { readonly id: ReadId; readonly index: undefined; readonly rejection: ReadRejection };

/**
 * Why a `readIndex` failed:
 *
 * - `READ_NO_LEADER`: no leader is known, so the read must be retried later
 * - `READ_LEADERSHIP_LOST`: the member that was asked is not the leader, or its read queue is full; the read must be
 *   retried
 * - `READ_QUEUE_FULL`: this member is the leader, and too many reads are already waiting
 */
export type ReadRejection = 'READ_NO_LEADER' | 'READ_LEADERSHIP_LOST' | 'READ_QUEUE_FULL';

/**
 * Why a leader stepped down:
 *
 * - `newerTerm`: a message with a newer term arrived
 * - `quorumLost`: fewer members than a quorum have answered within an election timeout
 * - `diskStalled`: its own disk has completed no flush for too long
 * - `removed`: a configuration in which it is not a voter is committed
 */
export type StepDownReason = 'newerTerm' | 'quorumLost' | 'diskStalled' | 'removed';

export interface StepDown {
  readonly reason: StepDownReason;
  /** For `quorumLost` and `diskStalled`: milliseconds without a reply from a quorum, or without a completed flush. */
  readonly forMs?: number;
  /** For `newerTerm`: the member that knows the newer term. */
  readonly by?: MemberId;
}

export type RaftEvent =
  | { readonly type: 'leaderChanged'; readonly leader: MemberId | undefined; readonly term: Term }
  | { readonly type: 'becameLeader'; readonly term: Term }
  | ({
      readonly type: 'steppedDown';
      readonly term: Term;
      /** Some followers may be quiesced and still rely on this member's node, so the node must start a new epoch. */
      readonly hasQuiescedFollowers: boolean;
    } & StepDown)
  /** The configuration is in force from now on. It is not committed yet and may be undone. */
  | { readonly type: 'configChanged'; readonly index: LogIndex; readonly config: ClusterConfig }
  /** The configuration is committed. Its entry is among those to be applied. */
  | { readonly type: 'configCommitted'; readonly index: LogIndex; readonly config: ClusterConfig }
  | { readonly type: 'transferAborted'; readonly to: MemberId }
  /** The leader's disk is full, so it transfers leadership to a member with more disk space. */
  | { readonly type: 'leavesFullDisk'; readonly to: MemberId }
  /**
   * This member has committed a different entry at `index` than the leader `from`. A majority has lost entries that it
   * had acknowledged, and this member has not. It must stop, because its state differs from that of the others.
   */
  | { readonly type: 'diverged'; readonly index: LogIndex; readonly from: MemberId }
  /** The core has dropped a message that no correct member sends. */
  | { readonly type: 'peerViolation'; readonly from: MemberId; readonly what: string };

/** The state that a core starts from, as its stores held it. */
export interface Restored {
  readonly hardState: HardState;
  /** The newest durable snapshot, from which the state machine has been restored. `undefined` for a node that joins. */
  readonly snapshot: SnapshotMeta | undefined;
  /** Consecutive entries. They may begin before the snapshot. */
  readonly entries: readonly LogEntry[];
  /** The index before the first entry. Default: an empty log ends with the snapshot. */
  readonly base?: LogIndex;
  /** See `StoredLog.mayLackEntries`. */
  readonly mayLackEntries?: boolean;
}
