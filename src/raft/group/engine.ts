import {
  type Clock,
  DeadlineTimer,
  FlotillaError,
  LIVENESS_TIMER,
  type Logger,
  type NodeId,
  Prng,
  type ProcessHealth,
  processHealth,
  READ_GRACE_MS,
  RpcError,
  STALL_MS,
  unreachable,
} from '../../base/index.js';
import type { Effects, RaftEvent, Restored } from '../core/effects.js';
import { heartbeatOf } from '../core/leadership/quiescence.js';
import { type ClusterConfig, EMPTY_CONFIG, isVoter } from '../core/membership/cluster-config.js';
import type { RaftMessage, ReadMode } from '../core/message.js';
import { RaftCore } from '../core/raft-core.js';
import type { RaftStatus } from '../core/status.js';
import type { LogEntry, MemberId, SnapshotMeta, Term } from '../log-entry.js';
import { SPACE_LEVEL } from '../log-store.js';
import type { GroupId } from '../replicated-group.js';
import { Applier, type ApplierHost } from './applier.js';
import type { GroupCounters, GroupDurations, LeadershipCounts } from './counters.js';
import { CommitNotifications, RedundantAccepts } from './held-messages.js';
import { LeadershipLog } from './leadership-log.js';
import type { LeadershipTracker } from './leadership-tracker.js';
import { LogWrites } from './log-writes.js';
import { MembershipRequests } from './membership-requests.js';
import type { NodeLivenessView } from './network.js';
import type { RaftGroupOptions } from './options.js';
import type { RaftGroupParts } from './parts.js';
import { BatchProposer } from './proposals/batch-proposer.js';
import { ReadBarriers } from './read-barriers.js';
import { Snapshotter } from './snapshotter.js';

/** What an engine needs in addition to the parts of its group. */
export interface EngineParts extends RaftGroupParts {
  readonly mayQuiesce: boolean;
  readonly counters: GroupCounters;
  readonly durations: GroupDurations;
  readonly leaderships: LeadershipCounts;
  readonly tracker: LeadershipTracker;
}

/**
 * Drives the core. The core gets all inputs of one event-loop iteration (messages, commands, finished writes) as they
 * arrive. At the end of the iteration the engine runs once and executes their effects together: one write,
 * one message to each member, and one run of the state machine.
 */
export class GroupEngine implements ApplierHost {
  readonly core: RaftCore;
  readonly options: RaftGroupOptions;
  readonly counters: GroupCounters;
  readonly durations: GroupDurations;
  readonly logger: Logger;
  readonly members = new Members();
  readonly proposer: BatchProposer;
  readonly reads: ReadBarriers;
  readonly applier: Applier;
  readonly snapshotter: Snapshotter;
  readonly membership: MembershipRequests;
  readonly writes: LogWrites;
  /** The error of all further calls; set when the group has stopped. */
  ended: RpcError | undefined;
  private readonly parts: EngineParts;
  private readonly tracker: LeadershipTracker;
  private readonly clock: Clock;
  private readonly health: ProcessHealth;
  /** `undefined` when the group never quiesces. */
  private readonly liveness: NodeLivenessView | undefined;
  private readonly timer: DeadlineTimer;
  readonly leadershipLog: LeadershipLog;
  private readonly violationLog: ViolationLog;
  private readonly redundantAccepts = new RedundantAccepts();
  private readonly commitNotifications: CommitNotifications;
  private isAwake = false;
  /** When the last engine run began. */
  private runStartMs = 0;
  private readonly pauseGrace: PauseGrace;
  /** The newest term that this member knows. */
  private term: Term;

  /** @param restored is not kept, because it has the whole log of the disk */
  constructor(parts: EngineParts, restored: Restored) {
    const { clock, random, member } = parts;
    this.parts = parts;
    this.tracker = parts.tracker;
    this.clock = clock;
    this.health = processHealth(clock);
    this.pauseGrace = new PauseGrace(this.health, parts.options.raft.heartbeatIntervalMs);
    this.options = parts.options;
    this.liveness = parts.mayQuiesce ? parts.network.liveness : undefined;
    this.counters = parts.counters;
    this.durations = parts.durations;
    this.logger = parts.logger;
    this.leadershipLog = new LeadershipLog(parts.logger, parts.id, parts.leaderships);
    this.violationLog = new ViolationLog(parts.logger, parts.id);
    const seed = `${random.int(2 ** 32)}/${random.int(2 ** 32)}`; // differs at every start
    const mayLackEntries = parts.options.persistence === 'memFirst';
    this.core = new RaftCore(
      { id: member, random: new Prng(seed), nowMs: clock.nowMs(), options: parts.options.raft, mayLackEntries },
      restored,
    );
    const status = this.core.status();
    this.members.update(status.config);
    this.term = status.term;
    const applied = restored.snapshot ?? { index: status.applied, term: status.term };
    this.proposer = new BatchProposer(this, parts.machine);
    this.applier = new Applier(this, parts, this.proposer, applied);
    this.snapshotter = new Snapshotter(this, parts, this.applier, restored.snapshot);
    this.reads = new ReadBarriers(this, () => this.applier.appliedIndex);
    this.membership = new MembershipRequests(this);
    this.commitNotifications = new CommitNotifications(
      (message) => this.transmit(message),
      parts.options.raft.heartbeatIntervalMs,
    );
    const durable = { index: status.durable, hardState: restored.hardState };
    this.writes = new LogWrites(this, parts.store, durable, this.send);
    this.core.consultLiveness((id) => {
      const node = this.members.nodeOf(id);
      return node !== undefined && this.liveness?.isAlive(node) === true;
    });
    parts.store.onSpaceLevel?.(() => this.wake());
    parts.store.onProgress?.(() => this.core.reportDiskProgress(clock.nowMs()));
    this.timer = new DeadlineTimer(this.health, (nowMs, dueMs) => this.onTimer(nowMs, dueMs), LIVENESS_TIMER);
  }

  nowMs(): number {
    return this.clock.nowMs();
  }

  /** The core's clock stops during a suspend, so a lease from before one would seem valid for up to an election timeout after it. */
  safeReadMode(mode: ReadMode): ReadMode {
    const { leaseClock } = this.health;
    if (mode !== 'lease' || leaseClock.suspendedMs() === 0) return mode;
    return this.nowMs() - leaseClock.resumedMs < this.options.raft.electionTimeoutMs ? 'linearizable' : mode;
  }

  get isLeading(): boolean {
    return this.tracker.view.isLeading;
  }

  get busyGroups(): number {
    return Math.min(this.parts.network.runsPerSlice ?? 1, BUSY_GROUPS_MAX);
  }

  wake(): void {
    if (this.isAwake || this.ended !== undefined) return;
    this.isAwake = true;
    this.parts.network.defer(this.run, this.parts.id === 0);
  }

  async sendAhead(to: MemberId, data: Uint8Array): Promise<boolean> {
    const node = this.members.nodeOf(to);
    return node !== undefined && (await this.parts.network.sendAhead?.(node, data)) === true;
  }

  receive(fromNode: NodeId, from: MemberId, message: RaftMessage): void {
    if (this.ended !== undefined) return;
    this.counters.messagesIn += 1;
    if (!this.members.admits(from, fromNode)) {
      this.counters.violations += 1;
      return;
    }
    if (message.type === 'timeoutNow' || message.type === 'voteRequest')
      this.leadershipLog.onRequest(fromNode, message);
    // The leader's node may have started a new epoch since.
    const isOutdated = message.type === 'quietRequest' && this.liveness?.isAlive(fromNode, message.epoch) !== true;
    const nowMs = this.clock.nowMs();
    if (message.type === 'readIndexRequest')
      this.core.step(from, { ...message, mode: this.safeReadMode(message.mode) }, nowMs);
    else this.core.step(from, isOutdated ? heartbeatOf(message) : message, nowMs);
    if (message.type === 'installSnapshot') this.snapshotter.received();
    if (isHeartbeatOrReply(message)) this.sendRoundReplies(nowMs);
    else this.wake();
  }

  /**
   * Most heartbeats and replies to them change nothing, so they need no engine run and do not wait for those of other
   * groups.
   */
  private sendRoundReplies(nowMs: number): void {
    this.runStartMs = nowMs;
    for (const message of this.core.drainMessages()) this.send(message);
    if (this.core.mayHaveEffects() || this.snapshotter.isDue()) this.wake();
    else this.timer.fireBy(this.dueMs(), nowMs);
  }

  /**
   * The timer is often early, because a held message that is dropped leaves it running. A leader skips that engine run. For
   * an idle follower, it is the only regular one.
   */
  private onTimer(nowMs: number, timerDueMs: number): void {
    this.core.reportLateTimer(nowMs - timerDueMs, nowMs);
    const dueMs = this.dueMs();
    if (nowMs >= dueMs || !this.tracker.isLeader) this.wake();
    else this.timer.fireBy(dueMs, nowMs);
  }

  unreachable(node: NodeId): void {
    // Every group is notified of each lost connection. Only those to or from its leader matter.
    if (this.ended !== undefined || !(this.tracker.isLeader || node === this.leaderNode())) return;
    for (const id of this.members.idsOf(node)) if (this.core.reportUnreachable(id, this.clock.nowMs())) this.wake();
  }

  /** See `GroupInbox.nodeChanged`. */
  nodeChanged(node: NodeId): void {
    const { core, liveness, tracker, members } = this;
    if (this.ended !== undefined || liveness === undefined) return;
    const isConcerned = tracker.isLeader ? members.idsOf(node).length > 0 : node === this.leaderNode();
    if (!isConcerned) return;
    core.reportNodeChange((id) => {
      const of = members.nodeOf(id);
      return of === undefined ? Number.NEGATIVE_INFINITY : liveness.lastHeartbeatMs(of);
    }, this.clock.nowMs());
    this.wake();
  }

  /** The state machine has applied the entry. */
  entryApplied(entry: LogEntry): void {
    this.membership.entryApplied(entry);
    this.snapshotter.entryApplied(entry.index, entry.data.length);
  }

  /** The state machine was restored from the snapshot. */
  restored(meta: SnapshotMeta): void {
    this.membership.replacedBySnapshot(meta.index);
    this.snapshotter.restored(meta);
    this.reads.applied(meta.index);
  }

  diskFull(): RpcError {
    return diskFullError(this.core.status(), (id) => this.members.nodeOf(id));
  }

  fail(error: FlotillaError): void {
    if (this.ended !== undefined) return;
    this.logger.error({ group: this.parts.id, code: error.code, error: error.message }, 'the group has stopped');
    this.stop(RpcError.of('CLOSED', `the group has stopped: ${error.code}`));
    this.parts.onFailed(error);
  }

  /** Stops the group: it no longer handles, sends or acknowledges anything, and all waiting callers get an error. */
  stop(reason: RpcError): void {
    if (this.ended !== undefined) return;
    this.commitNotifications.release();
    this.ended = reason;
    this.timer.stop();
    if (this.tracker.isLeader) this.liveness?.beginEpoch();
    this.tracker.isLeader = false;
    this.tracker.leaderId = undefined;
    this.tracker.set(this.tracker.view.term, undefined, false);
    this.proposer.stop();
    this.reads.stop(reason);
    this.membership.stop(reason);
  }

  private readonly run = (): void => {
    this.isAwake = false;
    if (this.ended !== undefined) return;
    const nowMs = this.clock.nowMs();
    this.runStartMs = nowMs;
    this.counters.turns += 1;
    this.beforeDrain(nowMs);
    for (let isMore = true; isMore && this.ended === undefined;) {
      this.execute(this.core.drain(), nowMs);
      // The core releases more entries when the state machine has applied these. With `memFirst`, the new write is
      // durable already.
      isMore = this.applier.run();
      isMore = this.writes.acknowledge(nowMs) || isMore;
    }
    if (this.ended !== undefined) return;
    if (nowMs >= this.commitNotifications.dueMs) this.commitNotifications.expire();
    this.reads.applied(this.applier.appliedIndex);
    this.announce();
    this.snapshotter.run(nowMs);
    this.timer.fireBy(this.dueMs(), nowMs);
  };

  private beforeDrain(nowMs: number): void {
    this.core.reportEpoch(this.liveness?.epoch);
    this.core.reportSpaceLevel(this.parts.store.spaceLevel ?? SPACE_LEVEL.ENOUGH, nowMs);
    this.writes.acknowledge(nowMs);
    if (nowMs >= this.writes.dueMs) this.writes.flush();
    const accept = this.redundantAccepts.takeDue(nowMs);
    if (accept !== undefined) this.transmit(accept);
    const coreMs = this.core.nextDeadlineMs();
    if (this.pauseGrace.startsGrace(nowMs, coreMs, this.tracker.isLeader)) this.core.resumed(nowMs);
    if (nowMs >= this.dueMs(coreMs)) this.tick(nowMs);
    this.proposer.fill(nowMs);
    this.reads.ask(nowMs);
  }

  private tick(nowMs: number): void {
    if (nowMs >= this.core.nextDeadlineMs()) this.core.tick(nowMs);
    this.proposer.sweep(nowMs);
    this.reads.sweep(nowMs);
    this.membership.sweep(nowMs);
  }

  /** Starts the write first, because the disk is the slowest part and the other effects do not wait for it. */
  private execute(effects: Effects, nowMs: number): void {
    const { persist, sendNow, sendAfterPersist, apply, readStates, events } = effects;
    if (persist !== undefined) this.writes.persist(persist);
    if (persist?.hardState !== undefined) this.noteTerm(persist.hardState.term);
    if (events.length > 0) this.commitNotifications.reset();
    for (const event of events) this.onEvent(event);
    for (const message of sendNow) this.send(message);
    this.writes.hold(sendAfterPersist);
    this.applier.add(apply);
    for (const state of readStates) this.reads.answered(state, nowMs);
  }

  private readonly send = (message: RaftMessage): void => {
    if (!this.redundantAccepts.shouldSend(message, this.runStartMs)) return;
    // Clients watch the metadata on followers, so its commit notifications are not delayed further by other groups.
    this.commitNotifications.send(message, this.runStartMs, this.parts.mayQuiesce ? this.busyGroups : 1);
  };

  private transmit(message: RaftMessage): void {
    const to = this.members.nodeOf(message.to);
    this.counters.messagesOut += 1;
    if (message.type === 'installSnapshot') this.snapshotter.send(to, message);
    else if (to !== undefined) {
      if (message.type === 'timeoutNow') this.explainHandover(to, message.term);
      this.parts.network.send(to, this.parts.id, this.parts.member, message);
    }
  }

  private explainHandover(to: NodeId, term: Term): void {
    const why = this.leadershipLog.handoverReason;
    if (why !== undefined) this.parts.network.explainHandover?.(to, { group: this.parts.id, term, why });
  }

  private onEvent(event: RaftEvent): void {
    switch (event.type) {
      case 'leaderChanged':
        this.tracker.leaderId = event.leader;
        this.leadershipLog.leaderChanged(
          event,
          event.leader === undefined ? undefined : this.members.nodeOf(event.leader),
          event.leader === this.parts.member,
          this.clock.nowMs() - this.core.leaderContactMs(),
          this.stalledMs(),
        );
        if (event.leader !== undefined) this.reads.leaderChanged(this.clock.nowMs());
        this.membership.leaderChanged(event.leader);
        break;
      case 'becameLeader':
        this.counters.elections += 1;
        this.tracker.isLeader = true;
        this.leadershipLog.becameLeader(event.term);
        break;
      case 'steppedDown':
        this.counters.stepDowns += 1;
        this.tracker.isLeader = false;
        if (event.hasQuiescedFollowers) this.liveness?.beginEpoch();
        this.leadershipLog.steppedDown(
          event,
          event.by === undefined ? undefined : this.members.nodeOf(event.by),
          this.stalledMs(),
        );
        this.proposer.steppedDown();
        break;
      case 'configChanged':
        this.members.update(event.config);
        break;
      case 'transferAborted':
        this.leadershipLog.transferAborted(this.members.nodeOf(event.to));
        this.membership.transferAborted(event.to);
        break;
      case 'leavesFullDisk':
        this.leadershipLog.leavesFullDisk(this.members.nodeOf(event.to));
        break;
      case 'peerViolation':
        this.counters.violations += 1;
        this.violationLog.dropped(this.members.nodeOf(event.from), event.what, this.clock.nowMs());
        break;
      case 'diverged':
        this.fail(
          new FlotillaError(
            'LOG_DIVERGED',
            `entry ${event.index} was applied here, and the leader ${this.members.nodeOf(event.from)} has a different entry at that index`,
          ),
        );
        break;
      case 'configCommitted':
        break;
      default:
        unreachable(event);
    }
    if ('term' in event) this.noteTerm(event.term);
    this.parts.onEvent?.(event);
  }

  /** How long this process was paused, if it resumed within the last election timeout; otherwise 0. */
  private stalledMs(): number {
    const pause = this.health.lastPause;
    const isRecent = pause !== undefined && this.nowMs() - pause.endMs < this.options.raft.electionTimeoutMs;
    return isRecent ? pause.endMs - pause.startMs : 0;
  }

  private noteTerm(term: Term): void {
    if (term > this.term) this.term = term;
  }

  /**
   * Notifies listeners of the leader. The leader may write as soon as its state machine has applied an entry of its own
   * term, because it has applied all entries of earlier terms then.
   */
  private announce(): void {
    const { tracker, term } = this;
    tracker.set(term, this.leaderNode(), tracker.isLeader && this.applier.appliedTerm === term);
  }

  private leaderNode(): NodeId | undefined {
    const { leaderId } = this.tracker;
    return leaderId === undefined ? undefined : this.members.nodeOf(leaderId);
  }

  private dueMs(coreMs = this.core.nextDeadlineMs()): number {
    const { proposer, reads, membership, writes } = this;
    const dueMs = Math.min(coreMs, proposer.dueMs, reads.dueMs, membership.dueMs);
    const heldMs = Math.min(this.redundantAccepts.dueMs, this.commitNotifications.dueMs);
    return Math.min(Math.max(dueMs, this.pauseGrace.graceUntilMs), writes.dueMs, heldMs, this.snapshotter.dueMs);
  }
}

function isHeartbeatOrReply({ type }: RaftMessage): boolean {
  return type === 'heartbeat' || type === 'heartbeatReply' || type === 'quietRequest' || type === 'quietReply';
}

/** Maps each member to its node. */
class Members {
  private latest: ClusterConfig = EMPTY_CONFIG;
  /** Includes members that have left, because messages must still tell them so. Member ids are never reused. */
  private readonly nodes = new Map<MemberId, NodeId>();
  /** Senders that no known configuration names. A node that has just been added has no configuration yet. */
  private readonly unknownSenders = new Map<MemberId, NodeId>();

  update(config: ClusterConfig): void {
    this.latest = config;
    if (this.nodes.size > REMEMBERED_MAX) this.nodes.clear();
    for (const { id, node } of config.members) this.nodes.set(id, node);
  }

  nodeOf(id: MemberId): NodeId | undefined {
    return this.nodes.get(id) ?? this.unknownSenders.get(id);
  }

  /** The members on `node`. There may be two while the node is removed and added again. */
  idsOf(node: NodeId): MemberId[] {
    return this.latest.members.filter((member) => member.node === node).map((member) => member.id);
  }

  /** The member on `node` that votes. */
  voterOn(node: NodeId): MemberId | undefined {
    return this.idsOf(node).find((id) => isVoter(this.latest, id));
  }

  get config(): ClusterConfig {
    return this.latest;
  }

  /**
   * Whether `node` may send messages as member `id`. False when a configuration says that the member runs elsewhere.
   */
  admits(id: MemberId, node: NodeId): boolean {
    const known = this.nodes.get(id);
    if (known !== undefined) return known === node;
    if (this.unknownSenders.get(id) === node) return true;
    if (this.unknownSenders.size > REMEMBERED_MAX) this.unknownSenders.clear();
    this.unknownSenders.set(id, node);
    return true;
  }
}

/** The leader's error for commands when disk space has run out. It names the directors whose disks are full. */
function diskFullError(status: RaftStatus, nodeOf: (id: MemberId) => NodeId | undefined): RpcError {
  const isFull = ({ spaceLevel = SPACE_LEVEL.ENOUGH }: Pick<RaftStatus['peers'][number], 'spaceLevel'>) =>
    spaceLevel < SPACE_LEVEL.ENOUGH;
  const full = [status, ...status.peers].filter(isFull).map(({ id }) => nodeOf(id) ?? `member ${id}`);
  const whose =
    full.length === 1 ? `the disk of ${full[0]} is full` : `the disks of ${full.sort().join(', ')} are full`;
  return RpcError.of('DISK_FULL', `${whose}: free space there, or delete keys and compact their history`);
}

/**
 * Logs invalid messages of other members, at most one line a minute for each member. A member whose log was damaged repeats
 * the same message several times a second.
 */
export class ViolationLog {
  private readonly logger: Logger;
  private readonly group: GroupId;
  private readonly last = new Map<NodeId | undefined, { readonly atMs: number; hidden: number }>();

  constructor(logger: Logger, group: GroupId) {
    this.logger = logger;
    this.group = group;
  }

  dropped(from: NodeId | undefined, what: string, nowMs: number): void {
    const last = this.last.get(from);
    if (last !== undefined && nowMs - last.atMs < PAUSE_MS) {
      last.hidden += 1;
      return;
    }
    const more = last === undefined || last.hidden === 0 ? {} : { andMore: last.hidden };
    this.last.set(from, { atMs: nowMs, hidden: 0 });
    this.logger.warn({ group: this.group, from, ...more }, `an invalid message was dropped: ${what}`);
  }
}

/**
 * After a process pause, heartbeats and replies that arrived in the meantime are still unread. So a member waits a
 * short grace period before it abandons its leader or steps down. A leader does so if its heartbeats are late, and a follower
 * before every election. A follower that was paused waits for a heartbeat interval, because its leader may have been paused
 * too, and resume a moment later.
 *
 * A `LivenessTimer` cannot do this: input starts engine runs too, and a run may be late because it waits for other groups.
 */
class PauseGrace {
  /** The core's deadlines are ignored before this time. */
  graceUntilMs = Number.NEGATIVE_INFINITY;
  private readonly health: ProcessHealth;
  private readonly heartbeatIntervalMs: number;
  /** When the last grace period started. */
  private atMs = Number.NEGATIVE_INFINITY;

  constructor(health: ProcessHealth, heartbeatIntervalMs: number) {
    this.health = health;
    this.heartbeatIntervalMs = heartbeatIntervalMs;
  }

  /** Returns whether a grace period starts now. */
  startsGrace(nowMs: number, deadlineMs: number, isLeader: boolean): boolean {
    const overdueMs = nowMs - deadlineMs;
    // A deadline gets one grace period, or a member whose timers are always late would never campaign.
    const isLate = isLeader ? overdueMs > STALL_MS : overdueMs >= 0 && deadlineMs > this.atMs;
    if (!isLate || nowMs <= this.atMs + STALL_MS) return false;
    const awaitsLeader = !isLeader && this.health.pausedSince(deadlineMs) > 0;
    this.atMs = nowMs;
    this.graceUntilMs = nowMs + (awaitsLeader ? this.heartbeatIntervalMs : READ_GRACE_MS);
    return true;
  }
}

/** Maximum batching delay, in multiples of the time threshold. */
const BUSY_GROUPS_MAX = 100;

/** Bounds the memory for members that have left and for unknown senders. */
const REMEMBERED_MAX = 256;

const PAUSE_MS = 60_000;
