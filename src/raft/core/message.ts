import type { Brand } from '../../base/index.js';
import type { LogEntry, LogIndex, MemberId, SnapshotMeta, Term } from '../log-entry.js';
import type { SpaceLevel } from '../log-store.js';
import type { LogPosition } from './log/log.js';

/**
 * Every message names its receiver, so that a node which was removed and added again, with another id, drops messages
 * for its earlier membership. `term` is the term of the sender; in pre-votes it is the term that the sender would
 * campaign in.
 */
interface Addressed {
  readonly to: MemberId;
  readonly term: Term;
}

/**
 * Asks whether the receiver would vote for the sender (Raft dissertation, section 9.6). The receiver changes no state.
 */
export interface PreVoteRequest extends Addressed {
  readonly type: 'preVoteRequest';
  readonly last: LogPosition;
}

/** A grant has the term of the request; a rejection has the term of its sender. */
export interface PreVoteReply extends Addressed {
  readonly type: 'preVoteReply';
  readonly isGranted: boolean;
}

/** Asks for a vote (section 3.4). */
export interface VoteRequest extends Addressed {
  readonly type: 'voteRequest';
  readonly last: LogPosition;
  /**
   * The leader asked for this election (section 3.10), so members still in contact with the leader may vote as well.
   */
  readonly isTransfer: boolean;
}

export interface VoteReply extends Addressed {
  readonly type: 'voteReply';
  readonly isGranted: boolean;
}

/** Replicates entries (section 3.5). Without entries it compares the logs, or announces the commit index. */
export interface AppendRequest extends Addressed {
  readonly type: 'appendRequest';
  /** The position before the first of `entries`. */
  readonly previous: LogPosition;
  readonly entries: readonly LogEntry[];
  readonly commit: LogIndex;
  /** Set only on the network, when entries refer to data that was sent ahead. */
  readonly hasReferences?: true;
}

/** The sender has stored the leader's log up to `match` durably. */
export interface AppendAccept extends Addressed {
  readonly type: 'appendAccept';
  readonly match: LogIndex;
}

/** The log of the sender does not have the entry `previous` of a request. */
export interface AppendReject extends Addressed {
  readonly type: 'appendReject';
  /** `previous.index` of the rejected request. */
  readonly rejected: LogIndex;
  /** The last position up to which the two logs may be equal. */
  readonly hint: LogPosition;
}

/**
 * Shows that the leader is alive, and announces the commit index. The replies of a quorum prove that the sender is
 * still the leader, which reads and the lease depend on.
 */
export interface Heartbeat extends Addressed {
  readonly type: 'heartbeat';
  /** The commit index, but not beyond the entries that the receiver is known to have. */
  readonly commit: LogIndex;
  /** The number of this heartbeat round in the leader's term. */
  readonly round: number;
}

export interface HeartbeatReply extends Addressed {
  readonly type: 'heartbeatReply';
  readonly round: number;
  /** The log ends before the commit index of the heartbeat, so the member has lost entries that it had acknowledged. */
  readonly isBehind: boolean;
  /** The free space on the sender's disk, so that the leader knows whether new entries can be stored. */
  readonly diskRoom: SpaceLevel;
}

/**
 * Asks the receiver to expect no further heartbeats as long as the sender's node is alive in `epoch` (see
 * `leadership/quiescence.ts`). It is also a heartbeat itself.
 */
export interface QuietRequest extends Addressed {
  readonly type: 'quietRequest';
  /** The index of the last entry, which is committed. */
  readonly commit: LogIndex;
  readonly round: number;
  readonly epoch: number;
}

export interface QuietReply extends Addressed {
  readonly type: 'quietReply';
  readonly round: number;
  /** False when the sender does not have the whole log. It then needs heartbeats as before. */
  readonly isQuiet: boolean;
}

/**
 * The receiver needs this snapshot or a newer one (section 5.3). The sender's driver transfers the bytes; the
 * receiver's driver passes this message to its core when the snapshot is complete and verified.
 */
export interface InstallSnapshot extends Addressed {
  readonly type: 'installSnapshot';
  readonly meta: SnapshotMeta;
}

/**
 * Tells the receiver to start an election immediately, because the leader is transferring leadership to it (section
 * 3.10).
 */
export interface TimeoutNow extends Addressed {
  readonly type: 'timeoutNow';
}

/** Asks the leader for a read index on behalf of a read at the sender (section 6.4). */
export interface ReadIndexRequest extends Addressed {
  readonly type: 'readIndexRequest';
  readonly id: ReadId;
  readonly mode: ReadMode;
}

export interface ReadIndexReply extends Addressed {
  readonly type: 'readIndexReply';
  readonly id: ReadId;
  /** `undefined` when the receiver of the request could not confirm its leadership. */
  readonly index: LogIndex | undefined;
}

/**
 * Answers a leader's message with an older term, so that its sender adopts the newer one and steps down.
 *
 * It promises nothing, so it does not wait until the term is durable. After a split vote, late votes can elect a leader
 * while another candidate is writing the next term. If that leader stayed for the duration of the write, its followers
 * would ignore the candidate, which would then depose it without being able to win.
 */
export interface NewerTerm extends Addressed {
  readonly type: 'newerTerm';
}

/**
 * Messages that depend on what the sender has stored. They are sent when all writes up to then are durable (section
 * 3.8). Vote requests are among them, because the voters compare their logs with the position in the request: a crash
 * of the candidate must not shorten its log afterwards.
 */
export type MessageAfterPersist = VoteRequest | VoteReply | AppendAccept | AppendReject;

/**
 * Messages that do not depend on the sender's disk. Appends are among them: the leader writes its own log at the same
 * time.
 */
export type MessageNow =
  | PreVoteRequest
  | PreVoteReply
  | AppendRequest
  | Heartbeat
  | HeartbeatReply
  | QuietRequest
  | QuietReply
  | InstallSnapshot
  | TimeoutNow
  | NewerTerm
  | ReadIndexRequest
  | ReadIndexReply;

export type RaftMessage = MessageAfterPersist | MessageNow;

/**
 * Identifies a read. Ids start at a random number, so that the answer to a read from before a restart matches no later
 * one.
 */
export type ReadId = Brand<number, 'ReadId'>;

/**
 * `lease` needs no round trip while the leader holds a lease. It relies on clocks that drift no more than configured.
 */
export type ReadMode = 'linearizable' | 'lease';
