import {
  byteListCount,
  FlotillaError,
  type NodeId,
  OPTION,
  OptionReader,
  oneOf,
  operationError,
  pollUntil,
  RpcError,
} from '../../base/index.js';
import type { Restored } from '../core/effects.js';
import { reconcileStoredLog } from '../core/log/restore.js';
import type { MemberChange } from '../core/membership/conf-change.js';
import type { RaftMessage } from '../core/message.js';
import type { PeerStatus } from '../core/status.js';
import type { LogIndex, MemberId, SnapshotMeta } from '../log-entry.js';
import { SPACE_LEVEL, type StoredLog } from '../log-store.js';
import type {
  CommandSettle,
  Consistency,
  GroupId,
  LeadershipView,
  ProposeOptions,
  ReplicatedGroup,
} from '../replicated-group.js';
import type { SnapshotStore } from '../snapshot-store.js';
import { snapshotInSlices } from './applier.js';
import { CatchUp } from './catch-up.js';
import { GroupCounters, GroupDurations, newLeadershipCounts, type RaftGroupStatus } from './counters.js';
import { GroupEngine } from './engine.js';
import { LeadershipTracker } from './leadership-tracker.js';
import type { GroupInbox, HandoverNote } from './network.js';
import type { RaftGroupParts } from './parts.js';
import { CommandRouter } from './proposals/command-router.js';
import { awaitAnswers, requireRunningMajority, type VoterRisk } from './running-majority.js';

/**
 * One member of one Raft group: the core with its disk, network, timers and state machine.
 *
 * Until `start()` has resolved, the group knows no leader and drops messages.
 */
export class RaftGroup implements ReplicatedGroup, GroupInbox {
  readonly id: GroupId;
  readonly snapshots: SnapshotStore;
  readonly counters = new GroupCounters();
  readonly durations = new GroupDurations();
  readonly leaderships = newLeadershipCounts();
  private readonly parts: RaftGroupParts;
  private readonly tracker: LeadershipTracker;
  private readonly router: CommandRouter;
  private engine: GroupEngine | undefined;
  private catchUp: CatchUp | undefined;
  /** What `load` has read, until `start`. */
  private restored: Restored | undefined;
  private loading: Promise<void> | undefined;
  private starting: Promise<void> | undefined;
  private closing: Promise<void> | undefined;

  constructor(parts: RaftGroupParts) {
    this.parts = parts;
    this.id = parts.id;
    this.snapshots = parts.snapshots;
    this.tracker = new LeadershipTracker(parts.logger);
    this.router = new CommandRouter({
      id: parts.id,
      node: parts.node,
      network: parts.network,
      clock: parts.clock,
      tracker: this.tracker,
      counters: this.counters,
      options: parts.options,
      submit: (command, options, settle) => this.submit(command, options, settle),
      ended: () => this.endedError(),
    });
  }

  get mayQuiesce(): boolean {
    const { mayQuiesce = true, options } = this.parts;
    return mayQuiesce && options.raft.quietAfterMs < Number.POSITIVE_INFINITY;
  }

  get leadership(): LeadershipView {
    return this.tracker.view;
  }

  get appliedIndex(): LogIndex {
    return this.engine?.applier.appliedIndex ?? (0 as LogIndex);
  }

  /** Whether a snapshot of the leader has arrived, and the state machine is not restored from it yet. */
  get isInstallingSnapshot(): boolean {
    const { engine } = this;
    return engine !== undefined && (engine.core.restoring !== undefined || engine.applier.isRestoring);
  }

  /** Whether the replay that `trackCatchUp` follows has ended, so that an applied entry is a recent change. @internal */
  get hasCaughtUp(): boolean {
    return this.catchUp?.isDone === true;
  }

  /**
   * How far this member is with the entries that were committed at the first call, which asks the leader for them.
   *
   * @throws RpcError `CLOSED` before `start()`
   */
  trackCatchUp(): Readonly<Pick<CatchUp, 'isDone' | 'targetIndex'>> {
    this.catchUp ??= new CatchUp(this.started(), this.parts.clock);
    return this.catchUp;
  }

  /**
   * Opens the store and restores the state machine from the newest snapshot, which takes nearly all of the time of a start.
   *
   * @throws FlotillaError `MEMBER_DATA_LOST` (see `RaftGroupParts.isPrepared`); errors of the stores
   */
  load(): Promise<void> {
    this.loading ??= this.open();
    return this.loading;
  }

  /** Loads the group, unless that is done, and starts to take part in it. @throws as {@link load} */
  start(): Promise<void> {
    this.starting ??= this.load().then(() => this.run());
    return this.starting;
  }

  propose(command: Uint8Array, options?: ProposeOptions): Promise<Uint8Array> {
    try {
      return this.router.propose(Buffer.from(command), options && OPTIONS.read(options));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** A group that has ended answers `NOT_LEADER` too, so that the sender looks for the next leader. */
  proposeHere(command: Uint8Array, options?: ProposeOptions): Promise<Uint8Array> {
    if (this.endedError() !== undefined) return Promise.reject(notLeader());
    return this.router.proposeHere(command, options);
  }

  submit(command: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void {
    const ended = this.endedError();
    if (ended !== undefined) settle.reject(ended);
    else if (this.engine === undefined || !this.tracker.isLeader) settle.reject(notLeader());
    else this.engine.proposer.submit(command, undefined, options, settle, this.parts.clock.nowMs());
  }

  submitAll(commands: Uint8Array, count: number, options: ProposeOptions | undefined, settle: CommandSettle): void {
    const ended = this.endedError();
    if (ended !== undefined) settle.reject(ended);
    else if (this.engine === undefined || !this.tracker.isLeader) settle.reject(notLeader());
    else if (count < 1 || byteListCount(commands) !== count) {
      settle.reject(operationError('INPUT_INVALID', `the bytes are not a list of ${count} commands`));
    } else this.engine.proposer.submit(commands, count, options, settle, this.parts.clock.nowMs());
  }

  readBarrier(consistency: Consistency, options?: { readonly timeoutMs?: number | undefined }): Promise<void> {
    const { engine } = this;
    const ended = this.endedError();
    if (ended !== undefined) return Promise.reject(ended);
    if (consistency === 'eventual') return Promise.resolve();
    if (engine === undefined) return Promise.reject(RpcError.of('NO_LEADER', 'the group has not started yet'));
    return new Promise((resolve, reject) => {
      const timeoutMs = options && OPTIONS.read(options).timeoutMs;
      engine.reads.add(OPTIONS.argument('consistency', consistency), timeoutMs, { resolve, reject }, engine.nowMs());
    });
  }

  onLeadership(listener: (view: LeadershipView) => void): () => void {
    return this.tracker.onChange(listener);
  }

  receive(fromNode: NodeId, from: MemberId, message: RaftMessage): void {
    this.engine?.receive(fromNode, from, message);
  }

  handoverExplained(fromNode: NodeId, note: HandoverNote): void {
    this.engine?.leadershipLog.onNote(fromNode, note);
  }

  unreachable(node: NodeId): void {
    this.engine?.unreachable(node);
  }

  nodeChanged(node: NodeId): void {
    this.engine?.nodeChanged(node);
  }

  hasMemberOn(node: NodeId): boolean {
    const members = this.engine?.members;
    // A new member knows no others until it has a snapshot, which a quiesced leader sends only when it receives a node
    // heartbeat.
    return members !== undefined && (members.config.members.length === 0 || members.idsOf(node).length > 0);
  }

  /**
   * Changes the members of the group. Works at the leader only. Resolves when the final configuration is committed and
   * applied on this member. A change that would leave no majority of running voters is rejected.
   *
   * @param timeoutMs default `proposeTimeoutMs`
   * @returns `index`, which is the id of the member that the change added, if it added one
   *
   * @throws RpcError `NOT_LEADER`, `MEMBERSHIP_BUSY`, `MEMBERSHIP_INVALID`, `MEMBER_NOT_CAUGHT_UP`, `DISK_FULL`,
   * `PROPOSAL_LOST`, `PROPOSAL_UNKNOWN`, `CLOSED`
   */
  async changeMembers(changes: readonly MemberChange[], timeoutMs?: number): Promise<{ readonly index: LogIndex }> {
    const engine = this.running();
    // A change is small, and may remove the director whose disk is full.
    if (engine.core.spaceLevel() === SPACE_LEVEL.NONE) throw engine.diskFull();
    const deadlineMs = this.deadline(timeoutMs);
    if (changes.some(({ type }) => type !== 'addLearner')) await this.checkMajority({ changes }, timeoutMs);
    return this.running().membership.change(changes, deadlineMs);
  }

  /** Changes nothing, and works at the leader only. See {@link requireRunningMajority}. */
  async checkMajority(risk: VoterRisk, timeoutMs = this.parts.options.proposeTimeoutMs): Promise<void> {
    await requireRunningMajority(this.running(), this.parts.clock, risk, timeoutMs);
  }

  /**
   * Transfers leadership to the director `to`. Works at the leader only. Rejects when `to` is not the leader after an
   * election timeout, plus the time for which it waits for its disk. When its last caller times out, the transfer ends,
   * unless `to` has already been told to campaign. `askedBy` is for the log.
   *
   * @throws RpcError `NOT_LEADER`, `MEMBERSHIP_BUSY`, `MEMBERSHIP_INVALID`, `CLOSED`
   */
  async transferLeadership(to: NodeId, timeoutMs?: number, askedBy = 'the program'): Promise<void> {
    const engine = this.running();
    if (!this.tracker.isLeader) throw notLeader();
    if (to === this.parts.node) return;
    const member = engine.members.voterOn(to);
    if (member === undefined)
      throw RpcError.of('MEMBERSHIP_INVALID', `director ${to} is not a voter; promote it first`);
    const deadlineMs = this.deadline(timeoutMs);
    // Writes wait during a transfer, so none begins before its target has answered.
    const activeMs = this.status().peers.find(({ id }) => id === member)?.activeMs ?? 0;
    if (engine.nowMs() - activeMs >= engine.options.raft.electionTimeoutMs) {
      await awaitAnswers(engine, this.parts.clock, deadlineMs - engine.nowMs(), (hasAnswered) =>
        hasAnswered(member) ? undefined : `director ${to} does not answer: start it, or choose another voter`,
      );
    }
    await this.running().membership.transfer(member, deadlineMs, `${askedBy} requested it`);
  }

  /** Starts an election immediately, unless a leader is known; see `RaftCore.campaign`. */
  campaign(): void {
    this.engine?.core.campaign(this.parts.clock.nowMs());
    this.engine?.wake();
  }

  /** @throws RpcError `CLOSED` before `start()` */
  status(): RaftGroupStatus {
    const engine = this.started();
    const { core, applier, proposer, reads, snapshotter, writes } = engine;
    const status = core.status();
    return Object.assign(status, {
      peers: status.isQuiesced ? status.peers.map((peer) => this.withNodeContact(peer, engine)) : status.peers,
      isLeading: this.tracker.view.isLeading,
      appliedIndex: applier.appliedIndex,
      durableLag: Math.max(0, status.lastIndex - writes.durableIndex),
      queuedProposals: proposer.queuedCount,
      pendingProposals: proposer.pendingCount,
      pendingReads: reads.count,
      snapshotIndex: snapshotter.newestIndex,
      isDiskFull: (this.parts.store.spaceLevel ?? SPACE_LEVEL.ENOUGH) < SPACE_LEVEL.ENOUGH,
    });
  }

  /** The members of a quiesced group send no replies, so the node heartbeats of their nodes count instead. */
  private withNodeContact(peer: PeerStatus, { members }: GroupEngine): PeerStatus {
    const node = members.nodeOf(peer.id);
    const lastHeartbeatMs = node === undefined ? undefined : this.parts.network.liveness?.lastHeartbeatMs(node);
    return { ...peer, activeMs: Math.max(peer.activeMs, lastHeartbeatMs ?? peer.activeMs) };
  }

  /** Takes a snapshot of the current state. @throws FlotillaError of the store; RpcError `NO_LEADER`, `CLOSED` */
  async snapshotNow(): Promise<SnapshotMeta> {
    return this.running().snapshotter.takeSnapshot();
  }

  /** Transfers leadership to the voter with the longest log. Returns whether this member is no longer the leader. */
  async handOver(timeoutMs?: number): Promise<boolean> {
    const { engine } = this;
    if (engine === undefined || !this.tracker.isLeader) return true;
    const { config, peers } = engine.core.status();
    const voters = peers.filter((peer) => peer.state === 'replicate' && config.voters.includes(peer.id));
    const best = voters.toSorted((a, b) => b.match - a.match)[0];
    if (best === undefined) return false;
    const transferred = engine.membership.transfer(best.id, this.deadline(timeoutMs), 'it is about to stop');
    return transferred.then(
      () => true,
      () => !this.tracker.isLeader,
    );
  }

  /**
   * Transfers leadership if possible, waits briefly for the outcome of commands in flight, finishes all writes, and
   * closes the store. Idempotent.
   */
  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  private async open(): Promise<void> {
    const { store, snapshots, machine } = this.parts;
    let stored: StoredLog | undefined = await store.open();
    try {
      if (this.parts.isPrepared === true && stored.hardState === undefined) throw dataLost(this.parts);
      const snapshot = (await snapshots.latest())?.meta;
      const from = reconcileStoredLog(stored, snapshot);
      stored = undefined; // Frees the entries that the snapshot covers, because the state needs the memory.
      if (snapshot !== undefined) await machine.restore(snapshotInSlices(snapshots, snapshot, this.parts));
      this.restored = from;
    } catch (error) {
      await store.close().catch(() => undefined);
      throw error;
    }
  }

  private async shutDown(): Promise<void> {
    await (this.starting ?? this.loading)?.catch(() => undefined);
    const { engine, restored } = this;
    this.restored = undefined;
    if (restored !== undefined) await this.parts.store.close();
    if (engine === undefined) return;
    if (engine.ended === undefined) {
      const timeoutMs = 2 * this.parts.options.raft.electionTimeoutMs;
      await this.handOver(timeoutMs);
      await this.settleProposals(engine, timeoutMs);
    }
    engine.stop(closed());
    await engine.applier.settled();
    await engine.snapshotter.settled();
    engine.writes.flush();
    await this.parts.store.close();
  }

  /** Waits until all proposed commands are applied, for at most `timeoutMs`. */
  private async settleProposals({ proposer }: GroupEngine, timeoutMs: number): Promise<void> {
    const { clock } = this.parts;
    const endMs = clock.nowMs() + timeoutMs;
    await pollUntil(clock, POLL_MS, () => proposer.pendingCount === 0 || clock.nowMs() >= endMs);
  }

  private run(): void {
    const { parts, counters, durations, leaderships, tracker, mayQuiesce, restored } = this;
    this.restored = undefined;
    if (restored === undefined) return; // closed meanwhile
    this.engine = new GroupEngine({ counters, durations, leaderships, tracker, ...parts, mayQuiesce }, restored);
    this.engine.wake();
  }

  private endedError(): RpcError | undefined {
    return this.closing === undefined ? this.engine?.ended : closed();
  }

  private started(): GroupEngine {
    if (this.engine === undefined) throw RpcError.of('CLOSED', 'the group has not been started');
    return this.engine;
  }

  private running(): GroupEngine {
    const ended = this.endedError();
    if (ended !== undefined) throw ended;
    return this.started();
  }

  private deadline(timeoutMs = this.parts.options.proposeTimeoutMs): number {
    return this.parts.clock.nowMs() + timeoutMs;
  }
}

function dataLost({ id, node }: RaftGroupParts): FlotillaError {
  return new FlotillaError(
    'MEMBER_DATA_LOST',
    `the log of group ${id} is gone, and with it the votes of ${node}: move the data directory away, run \`flotilla member remove ${node}\` and \`flotilla member add ${node}\`, and start it with --join`,
  );
}

function notLeader(): RpcError {
  return RpcError.of('NOT_LEADER', 'this director does not lead the group');
}

function closed(): RpcError {
  return RpcError.of('CLOSED', 'the group was closed');
}

const POLL_MS = 5;

const OPTIONS = new OptionReader('INPUT_INVALID', {
  timeoutMs: OPTION.duration,
  priority: oneOf('urgent', 'high', 'normal', 'low'),
  consistency: oneOf('linearizable', 'lease', 'eventual'),
});
