import { assert, type Prng } from '../../base/index.js';
import type { LogIndex, MemberId, SnapshotMeta } from '../log-entry.js';
import type { SpaceLevel } from '../log-store.js';
import { checkTerm, dispatch } from './dispatch.js';
import { collectEffects, collectMessages, mayHaveEffects } from './drain.js';
import type { Effects, Restored } from './effects.js';
import { maxIndex, minIndex } from './ids.js';
import { groupSpaceLevel, leaveFullDisk, updateQuorumSpaceLevel } from './leadership/disk-space.js';
import { announceLog, onLeaderUnreachable, onVoteDurable, startPreVote } from './leadership/election.js';
import { leaderDeadlineMs, resumeLeader, tickLeader } from './leadership/leader.js';
import { maySupport, noteCandidate, waitForEntries } from './leadership/lost-entries.js';
import { onNodeChange } from './leadership/quiescence.js';
import { cancelTransfer, type TransferRejection, transferLeadership } from './leadership/transfer.js';
import { wake, wakeIfHeartbeatsExpected } from './leadership/wake.js';
import { restoreLog } from './log/restore.js';
import type { ClusterConfig } from './membership/cluster-config.js';
import type { ConfigRejection, MemberChange } from './membership/conf-change.js';
import { encodeConfig } from './membership/config-codec.js';
import { planChange, proposeChange } from './membership/membership.js';
import type { MessageNow, RaftMessage, ReadId, ReadMode } from './message.js';
import { traitsOf } from './message-traits.js';
import { RaftNode } from './node.js';
import type { RaftOptions } from './options.js';
import { type ProposalRejection, type ProposalResult, propose } from './proposal.js';
import { confirmRounds, requestRead } from './read-index.js';
import { advanceCommit } from './replication/commit.js';
import { broadcastHeartbeat, sendSpaceLevel } from './replication/heartbeat.js';
import { sharedIndex } from './replication/snapshot.js';
import { SAFETY_RULES, type SafetyRules } from './safety-rules.js';
import { type RaftStatus, statusOf } from './status.js';
import { becomeFollower, reportViolation, setLeader } from './transitions.js';

/** What a core needs in addition to the state from its disk. */
export interface RaftCoreParts {
  readonly id: MemberId;
  /**
   * Seed it differently at every start: the ids of reads begin at a random number, and must not repeat after a restart.
   */
  readonly random: Prng;
  /** The current time of a monotonic clock. The times of later calls must not be earlier. */
  readonly nowMs: number;
  readonly options: RaftOptions;
  /**
   * This member may have acknowledged entries that were not on its disk when it stopped, and may have lost them. So it
   * neither votes nor campaigns until it has received everything that is committed, or until the others have had the
   * time to elect a leader without it. Default false.
   */
  readonly mayLackEntries?: boolean;
}

/**
 * One member of one Raft group, as a state machine without clock, timers, promises or I/O.
 *
 * Its methods are of four kinds:
 *
 * A. Events, which the caller reports as they happen: `step` (a message arrived), `tick` (time has passed), `resumed`,
 *    `persisted`, `applied`, `snapshotSaved`, `snapshotSent` and the calls that begin with `report`.
 * B. Commands, which the caller may give at any time: `propose`, `proposeConfig`, `readIndex`, `transferLeadership`,
 *    `cancelTransfer`, `probe`, `campaign` and `compact`.
 * C. `drain`, which returns the effects that the caller has to execute, and `drainMessages` for a part of them.
 * D. Queries, which change nothing: `nextDeadlineMs`, `snapshotMeta`, `spaceLevel`, `commitIndex`, `mayHaveEffects`,
 *    `planConfig` and `status`.
 *
 * Make any number of calls of kinds A and B, for example for all messages that have arrived together. Then call
 * `drain()` once and execute its effects ({@link Effects} says which may start immediately and which wait for the
 * disk). Then set a timer for `nextDeadlineMs()`, and call `tick()` when it fires.
 *
 * Reference: Diego Ongaro, "Consensus: Bridging Theory and Practice" (2014), cited as "the Raft dissertation". Pre-vote
 * is its section 9.6, check-quorum 6.2, leases 6.4.1. This implementation departs from it in four points:
 *
 * - Every membership change uses joint consensus, even that of a single member (4.3).
 * - The id of a member is the index of the log entry that added it.
 * - The leader ends a joint configuration automatically.
 * - Vote requests wait for the disk, like votes.
 */
export class RaftCore {
  private readonly node: RaftNode;

  /** `rules` is for tests that replace one of them by a wrong one. */
  constructor(parts: RaftCoreParts, restored: Restored, rules: SafetyRules = SAFETY_RULES) {
    const { id, random, nowMs, options } = parts;
    const { hardState, log, configs, persistence } = restoreLog(restored);
    const { snapshot } = restored;
    this.node = new RaftNode({ id, options, random, rules, hardState, log, configs, persistence, snapshot, nowMs });
    if (parts.mayLackEntries === true || restored.mayLackEntries === true) waitForEntries(this.node);
  }

  // A. Events

  /** Handles a message of member `from`. Messages may be lost, duplicated, delayed and reordered. */
  step(from: MemberId, message: RaftMessage, nowMs: number): void {
    const { node } = this;
    this.advance(nowMs);
    if (message.to !== node.id || from === node.id) return;
    wakeIfHeartbeatsExpected(node, from, message);
    // Before the term is checked, because a member that has just restarted ignores candidates.
    if (message.type === 'preVoteRequest') noteCandidate(node, message.last);
    const traits = traitsOf(message);
    if (!checkTerm(node, from, message, traits)) return;
    if (traits.isFromLeader && !this.acceptLeader(from)) return;
    dispatch(node, from, message);
  }

  /** Runs the timers that are due: heartbeats, elections, timeouts. Cheap when none is. */
  tick(nowMs: number): void {
    const { node } = this;
    this.advance(nowMs);
    if (node.isQuiesced) return;
    if (node.leadership !== undefined) tickLeader(node, node.leadership);
    else if (nowMs >= node.electionDeadlineMs && node.isPromotable) startPreVote(node);
    else if (nowMs >= node.announceDueMs && node.mayLead) announceLog(node);
  }

  /** The process has resumed after a pause. A leader sends heartbeats immediately, and waits for the answers. */
  resumed(nowMs: number): void {
    const { node } = this;
    this.advance(nowMs);
    if (node.leadership !== undefined && !node.isQuiesced) resumeLeader(node, node.leadership);
  }

  /** A timer of this member has fired `lateMs` late. When that keeps happening, the member waits longer for others. */
  reportLateTimer(lateMs: number, nowMs: number): void {
    this.advance(nowMs);
    this.node.starvation.noteDelay(lateMs, this.node.nowMs);
  }

  /** The write with the number `sequence` (see {@link Persist}) is durable, and so are all earlier ones. */
  persisted(sequence: number, nowMs: number): void {
    const { node } = this;
    this.advance(nowMs);
    const { isWritingVote } = node;
    const writeMs = node.nowMs - node.persistence.oldestMs;
    const durable = node.persistence.complete(sequence);
    node.persistence.progressMs = node.nowMs;
    node.log.durable = maxIndex(node.log.durable, durable.lastIndex);
    if (durable.snapshot !== undefined && durable.snapshot === node.restoring) {
      node.restoring = undefined;
      node.snapshot = durable.snapshot;
      node.outbox.restore = durable.snapshot;
    }
    if (isWritingVote && !node.isWritingVote) onVoteDurable(node, writeMs);
    if (node.leadership !== undefined) advanceCommit(node, node.leadership);
  }

  /** The disk has completed a flush of the log, so it is not stalled, even if no write has become durable. */
  reportDiskProgress(nowMs: number): void {
    this.advance(nowMs);
    this.node.persistence.progressMs = this.node.nowMs;
  }

  /** The state machine has applied everything up to `index`. */
  applied(index: LogIndex): void {
    const { node } = this;
    assert(index <= node.log.applied, 'an index that was returned for applying');
    node.appliedIndex = maxIndex(node.appliedIndex, index);
    if (node.appliedIndex === node.log.applied) node.applyBytes = 0;
  }

  /**
   * A snapshot of this member's own state is durable. It can be sent to others.
   */
  snapshotSaved(meta: SnapshotMeta): void {
    const { node } = this;
    if (meta.index > (node.snapshot?.index ?? 0)) node.snapshot = meta;
    if (node.leadership !== undefined) node.leadership.isSnapshotWanted = false;
  }

  /**
   * The transfer of a snapshot to `to` has ended. After a failure, another one starts when the member answers again.
   */
  snapshotSent(to: MemberId, isDelivered: boolean, nowMs: number): void {
    this.advance(nowMs);
    const progress = this.node.leadership?.peers.get(to);
    if (progress?.state !== 'snapshot') return;
    progress.becomeProbe(isDelivered ? progress.pendingSnapshot : progress.match);
    progress.isPaused = true; // until the member answers the snapshot or a heartbeat
  }

  /**
   * Messages to `to` may have been lost, because a link broke or its queue was full. The leader sends no entries until it
   * knows which have arrived. Returns false when there is nothing to do.
   */
  reportUnreachable(to: MemberId, nowMs: number): boolean {
    this.advance(nowMs);
    const { node } = this;
    if (to === node.leader) {
      const { electionDeadlineMs } = node;
      onLeaderUnreachable(node);
      return node.electionDeadlineMs < electionDeadlineMs;
    }
    const progress = node.leadership?.peers.get(to);
    if (progress?.state !== 'replicate') return false;
    progress.becomeProbe();
    return true;
  }

  /**
   * Reports the epoch that this member's node sends in its node heartbeats; `undefined` when the group must not
   * quiesce. The node must start a new epoch whenever one of its groups loses leadership. While the sender of a
   * `quietRequest` is not live in the epoch that it names, pass `heartbeatOf(request)` to `step` instead.
   */
  reportEpoch(epoch: number | undefined): void {
    this.node.epoch = epoch;
  }

  /** Lets a leader ask whether node heartbeats arrive from the node of a member that does not answer. */
  consultLiveness(isNodeAlive: (member: MemberId) => boolean): void {
    this.node.isNodeAlive = isNodeAlive;
  }

  /**
   * A node was silent for an election timeout, started a new epoch, or is live again. Report this to a follower for the
   * leader's node, and to a leader for the node of any member. `lastHeartbeatMs` returns the last contact with a member's node
   * before the change.
   */
  reportNodeChange(lastHeartbeatMs: (member: MemberId) => number, nowMs: number): void {
    this.advance(nowMs);
    onNodeChange(this.node, lastHeartbeatMs);
  }

  /**
   * Reports the free space on this member's disk. A leader that is out of space transfers leadership to a voter with
   * more.
   */
  reportSpaceLevel(level: SpaceLevel, nowMs: number): void {
    const { node } = this;
    this.advance(nowMs);
    if (node.spaceLevel === level) return;
    node.spaceLevel = level;
    wake(node);
    if (node.leadership === undefined) {
      sendSpaceLevel(node);
      return;
    }
    updateQuorumSpaceLevel(node, node.leadership);
    leaveFullDisk(node, node.leadership);
  }

  // B. Commands

  /** Appends one entry for each payload, or none of them. The caller must not change the bytes afterwards. */
  propose(payloads: readonly Uint8Array[], nowMs: number): ProposalResult<ProposalRejection> {
    this.advance(nowMs);
    return propose(this.node, payloads);
  }

  /** Starts a membership change. It completes without further calls, even when another member becomes the leader. */
  proposeConfig(changes: readonly MemberChange[], nowMs: number): ProposalResult<ProposalRejection | ConfigRejection> {
    this.advance(nowMs);
    return proposeChange(this.node, changes);
  }

  /**
   * Sends heartbeats now, if this member leads. Returns a function that tells whether a member has answered these or later
   * ones, which proves that it was running after this call. The time of its last answer cannot prove that, because it is reset
   * by an election and by the end of quiescence.
   */
  probe(nowMs: number): (member: MemberId) => boolean {
    const { node } = this;
    const { leadership } = node;
    this.advance(nowMs);
    if (leadership === undefined) return () => false;
    wake(node);
    broadcastHeartbeat(node, leadership);
    confirmRounds(node, leadership); // in a group of one, the leader is the quorum
    const round = leadership.rounds.current;
    return (id) => id === node.id || (leadership.peers.get(id)?.ackedRound ?? 0) >= round;
  }

  /**
   * Asks up to which index a state machine must have applied the log before a read may use it, so that the read sees
   * every write acknowledged before this call. Works on every member. The answer is a {@link ReadState} with the
   * returned id. It never comes when messages are lost, so the caller needs a timeout.
   */
  readIndex(mode: ReadMode, nowMs: number): ReadId {
    this.advance(nowMs);
    return requestRead(this.node, mode);
  }

  /**
   * Transfers leadership to another voter. Returns the reason for a rejection, or `undefined` when the transfer has
   * started.
   */
  transferLeadership(to: MemberId, nowMs: number): TransferRejection | undefined {
    this.advance(nowMs);
    return transferLeadership(this.node, to);
  }

  /** Aborts the transfer to `to`, unless that member has already been told to campaign. */
  cancelTransfer(to: MemberId): void {
    cancelTransfer(this.node, to);
  }

  /**
   * Starts an election now instead of after an election timeout, unless a leader is known. Useful when there cannot be
   * a leader yet: in a group with a single member, or at one initial member of a new group.
   */
  campaign(nowMs: number): void {
    const { node } = this;
    this.advance(nowMs);
    if (node.leader === undefined && node.isPromotable && maySupport(node, node.log.last)) startPreVote(node);
  }

  /**
   * Removes entries up to `index` from memory, but none after the last applied entry. Returns the index up to which
   * entries are removed. Entries that are kept cost memory, and spare slow members the transfer of a snapshot. If
   * another member needs an entry that was removed and that no snapshot covers, {@link isSnapshotWanted} becomes true.
   */
  compact(index: LogIndex): LogIndex {
    const { node } = this;
    const to = minIndex(index, node.appliedIndex);
    if (to > node.log.baseIndex) {
      node.log.compact(to);
      node.configs.compact(to);
    }
    return node.log.baseIndex;
  }

  // C. Effects

  /** Returns everything that there is to do since the last call. */
  drain(): Effects {
    return collectEffects(this.node);
  }

  /**
   * Returns only the messages that may be sent immediately. That saves a `drain` after a heartbeat, unless {@link
   * mayHaveEffects}.
   */
  drainMessages(): readonly MessageNow[] {
    return collectMessages(this.node);
  }

  // D. Queries

  /** Returns false only if `drain` has nothing to return. */
  mayHaveEffects(): boolean {
    return mayHaveEffects(this.node);
  }

  /** The time at which `tick` should be called next. It may change with every call; `Infinity` when nothing is due. */
  nextDeadlineMs(): number {
    const { node } = this;
    if (node.isQuiesced) return Number.POSITIVE_INFINITY;
    if (node.leadership !== undefined) return leaderDeadlineMs(node, node.leadership);
    if (!node.mayLead) return Number.POSITIVE_INFINITY;
    return node.isWritingVote ? node.announceDueMs : Math.min(node.announceDueMs, node.electionDeadlineMs);
  }

  /**
   * The metadata for a snapshot of the state machine after it has applied `index`, and nothing later. Returns
   * `undefined` when no snapshot can be taken:
   *
   * - the log no longer reaches back to `index`, because a snapshot of the leader is replacing this state
   * - this member has just joined and has not received a configuration yet
   */
  snapshotMeta(index: LogIndex): SnapshotMeta | undefined {
    const { log, configs } = this.node;
    const term = log.termAt(index);
    if (index > log.applied || term === undefined) return undefined;
    const { config } = configs.at(index);
    return config.voters.length === 0 ? undefined : { index, term, config: encodeConfig(config) };
  }

  /** The joint configuration that `proposeConfig` would append now, or why it would reject the changes. */
  planConfig(changes: readonly MemberChange[]): ClusterConfig | ProposalRejection | ConfigRejection {
    return planChange(this.node, changes);
  }

  /** The disk space that the group has for new entries, as its leader knows it. Only meaningful at the leader. */
  spaceLevel(): SpaceLevel {
    return groupSpaceLevel(this.node);
  }

  /** Another member needs a snapshot, and the last one ends before the entries in memory: take one. */
  get isSnapshotWanted(): boolean {
    return this.node.leadership?.isSnapshotWanted === true;
  }

  /** A snapshot of the leader that has replaced the log and is not durable yet. */
  get restoring(): SnapshotMeta | undefined {
    return this.node.restoring;
  }

  /** Payload bytes of the entries in memory. */
  get logBytes(): number {
    return this.node.log.bytes;
  }

  /**
   * The index up to which entries can be removed from memory so that at most `bytesMax` of them remain. It is smaller when a member
   * that answers still needs more.
   */
  surplusIndex(bytesMax: number): LogIndex {
    const { log, appliedIndex, leadership } = this.node;
    const spared = leadership === undefined ? appliedIndex : minIndex(appliedIndex, sharedIndex(this.node, leadership));
    return log.surplusIndex(bytesMax, spared);
  }

  /** The index up to which no member that answers needs entries, unless it lacks more than `bytesMax` of them. */
  unneededIndex(bytesMax: number): LogIndex {
    const { log, leadership } = this.node;
    if (leadership === undefined) return log.lastIndex;
    return maxIndex(sharedIndex(this.node, leadership), log.surplusIndex(bytesMax, log.lastIndex));
  }

  /** The last entry that this member knows to be committed. */
  commitIndex(): LogIndex {
    return this.node.log.commit;
  }

  /** When a message of the leader arrived last, in clock milliseconds. */
  leaderContactMs(): number {
    return this.node.leaderContactMs;
  }

  /** The state of this member, for metrics, operators and tests. */
  status(): RaftStatus {
    return statusOf(this.node);
  }

  // Private

  private advance(nowMs: number): void {
    if (nowMs > this.node.nowMs) this.node.nowMs = nowMs;
  }

  /** Follows the sender of a leader's message. Returns false when another member is the leader of the term. */
  private acceptLeader(from: MemberId): boolean {
    const { node } = this;
    if (node.role === 'leader' || (node.leader !== undefined && node.leader !== from)) {
      reportViolation(node, from, `it claims to lead term ${node.term}`);
      return false;
    }
    if (node.role !== 'follower') becomeFollower(node, node.term, from);
    setLeader(node, from);
    node.leaderContactMs = node.nowMs;
    node.resetElectionTimer();
    return true;
  }
}
