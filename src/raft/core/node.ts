import type { Prng } from '../../base/index.js';
import type { HardState, LogIndex, MemberId, SnapshotMeta, Term } from '../log-entry.js';
import { SPACE_LEVEL, type SpaceLevel } from '../log-store.js';
import type { Leadership } from './leadership/leadership.js';
import { Starvation } from './leadership/starvation.js';
import type { LogPosition, RaftLog } from './log/log.js';
import type { Persistence } from './log/persistence.js';
import { type ClusterConfig, isVoter } from './membership/cluster-config.js';
import type { ConfigHistory } from './membership/config-history.js';
import type { RaftOptions } from './options.js';
import { RaftOutbox } from './outbox.js';
import type { SafetyRules } from './safety-rules.js';

export type Role = 'follower' | 'preCandidate' | 'candidate' | 'leader';

/** The initial state of a {@link RaftNode}. */
export interface NodeParts {
  readonly id: MemberId;
  readonly options: RaftOptions;
  readonly random: Prng;
  readonly rules: SafetyRules;
  readonly hardState: HardState;
  readonly log: RaftLog;
  readonly configs: ConfigHistory;
  readonly persistence: Persistence;
  readonly snapshot: SnapshotMeta | undefined;
  readonly nowMs: number;
}

/**
 * The state of one member. The protocol itself is in the functions of the other files, which change this state; there
 * is a file for each message or role. The methods here only derive values from the fields.
 */
export class RaftNode {
  readonly id: MemberId;
  readonly options: RaftOptions;
  readonly random: Prng;
  readonly rules: SafetyRules;
  readonly log: RaftLog;
  readonly configs: ConfigHistory;
  readonly persistence: Persistence;
  readonly outbox = new RaftOutbox();
  readonly starvation: Starvation;
  /** The time of the last input. It never decreases. */
  nowMs: number;
  term: Term;
  vote: MemberId | undefined;
  role: Role = 'follower';
  /** The leader of `term`; `undefined` while it is not known. */
  leader: MemberId | undefined;
  /** The state of a leader. Set exactly while `role` is `leader`. */
  leadership: Leadership | undefined;
  /** The answers to this member's requests for votes in `term`. They outlast the pre-vote for the next term. */
  readonly votes = new Map<MemberId, boolean>();
  /** The answers to this member's last requests for pre-votes. */
  readonly preVotes = new Map<MemberId, boolean>();
  /** Whether the leader asked for this member's last election. */
  isTransferElection = false;
  electionDeadlineMs = 0;
  /** When this member announces its log, unless it has started a pre-vote by then. See `announceLog`. */
  announceDueMs = 0;
  /**
   * A quiesced leader sends no heartbeats, and a quiesced follower expects none. A leader is quiesced only when all
   * members have agreed to it. See `leadership/quiescence.ts`.
   */
  isQuiesced = false;
  /** The last heartbeat round that this member has received, and its term. */
  private receivedRound = 0;
  private receivedRoundTerm = 0;
  /** The epoch of this member's node; `undefined` when its groups must not quiesce. */
  epoch: number | undefined;
  /** Whether node heartbeats arrive from the node of a member. */
  isNodeAlive: (member: MemberId) => boolean = () => false;
  /** Until when this member neither votes nor campaigns, because it may have lost entries (see `lost-entries.ts`). */
  abstainUntilMs = Number.NEGATIVE_INFINITY;
  /** The best log among the candidates seen while abstaining. Until `untilMs`, this member supports no worse one. */
  bestCandidate: { readonly last: LogPosition; readonly untilMs: number } | undefined;
  /** When the last message of a leader arrived, whether of this term or an earlier one. */
  leaderContactMs: number;
  /** The newest durable snapshot, which can be sent to others. */
  snapshot: SnapshotMeta | undefined;
  /** A snapshot of the leader that is not durable yet. Meanwhile this member neither applies entries nor campaigns. */
  restoring: SnapshotMeta | undefined;
  /** The free space on this member's own disk. */
  spaceLevel: SpaceLevel = SPACE_LEVEL.ENOUGH;
  /** Payload bytes released to the state machine since the state machine had last applied everything. */
  applyBytes = 0;
  /** The last entry that the state machine has applied, as `applied()` reported it. */
  appliedIndex: LogIndex;
  nextReadId: number;

  constructor(parts: NodeParts) {
    this.id = parts.id;
    this.options = parts.options;
    this.random = parts.random;
    this.rules = parts.rules;
    this.log = parts.log;
    this.configs = parts.configs;
    this.persistence = parts.persistence;
    this.starvation = new Starvation(parts.options);
    this.snapshot = parts.snapshot;
    this.nowMs = parts.nowMs;
    this.term = parts.hardState.term;
    this.vote = parts.hardState.vote;
    // Replies that this member sent before a restart may count toward a leader's lease, which it must respect.
    this.leaderContactMs = parts.hardState.term > 0 ? parts.nowMs : Number.NEGATIVE_INFINITY;
    this.appliedIndex = parts.log.applied;
    this.nextReadId = parts.random.int(READ_ID_START_MAX);
    this.resetElectionTimer();
  }

  get config(): ClusterConfig {
    return this.configs.latest.config;
  }

  get hardState(): HardState {
    return { term: this.term, vote: this.vote, commit: this.log.commit };
  }

  /** Whether this member may campaign. It needs a vote, a complete log and a working disk. */
  get isPromotable(): boolean {
    return this.mayLead && !this.isWritingVote;
  }

  /** Whether this member may campaign, now or when it has written its vote. */
  get mayLead(): boolean {
    return this.isElectable && this.restoring === undefined && !this.isDiskStalled;
  }

  /** Whether replies to pre-vote requests count. Those to an announcement do not. */
  get isInPreVote(): boolean {
    return this.role === 'preCandidate' && this.preVotes.has(this.id);
  }

  /** Whether the term or the vote is not durable yet, so that the current election still waits for this member. */
  get isWritingVote(): boolean {
    return !this.persistence.isDurable(this);
  }

  /** Whether this member is the target of a leadership transfer, and its vote requests still wait for the disk. */
  get isTakingOver(): boolean {
    return this.role === 'candidate' && this.isTransferElection && this.isWritingVote;
  }

  /**
   * A member that is being removed may campaign until its removal is committed (Raft dissertation, section 4.2.2). The
   * others may not know of the removal yet, and may need a leader with a log as long as this one.
   */
  private get isElectable(): boolean {
    const { latest, previous } = this.configs;
    if (isVoter(latest.config, this.id)) return true;
    return latest.index > this.log.commit && isVoter(previous.config, this.id);
  }

  get isDiskStalled(): boolean {
    // `leaderDeadlineMs` computes the same sum. Another form of it might differ in the last bit.
    return this.nowMs >= this.persistence.waitingSinceMs + this.options.diskStallMs;
  }

  /**
   * Whether this member was in contact with a leader within an election timeout. If so, it votes for nobody else (Raft
   * dissertation, section 4.2.3), which the leader's lease relies on. A restart counts as contact. While the group is
   * quiesced, the driver monitors the leader's node.
   */
  get isLeaderAlive(): boolean {
    return (
      this.role === 'leader' || this.isQuiesced || this.nowMs - this.leaderContactMs < this.options.electionTimeoutMs
    );
  }

  get mayLackEntries(): boolean {
    return this.nowMs < this.abstainUntilMs;
  }

  /** Call for each round of the current leader. Returns false when a later one has arrived before. */
  noteRound(round: number): boolean {
    if (this.receivedRoundTerm === this.term && this.receivedRound > round) return false;
    this.receivedRound = round;
    this.receivedRoundTerm = this.term;
    return true;
  }

  /** Sets the start of the next election to a random time, one to two election timeouts from now (section 3.4). */
  resetElectionTimer(): void {
    const { electionTimeoutMs } = this.options;
    this.isQuiesced = false;
    const chance = this.random.float();
    const usualMs = this.nowMs + electionTimeoutMs * (1 + chance);
    // A member that has all entries campaigns within two timeouts, and is the better leader.
    const waitUntilMs = this.bestCandidate?.untilMs ?? this.abstainUntilMs;
    this.announceDueMs = Math.max(usualMs, waitUntilMs + electionTimeoutMs * (2 + chance));
    const extraMs = this.leader === undefined ? 0 : this.starvation.extraMs(this.nowMs);
    this.electionDeadlineMs = Math.max(usualMs + extraMs, this.announceDueMs);
  }
}

/** The ids of reads start below this number, so that they remain exact integers. */
const READ_ID_START_MAX = 2 ** 52;
