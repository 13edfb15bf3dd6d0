import { assert, type NodeId, RpcError } from '../../base/index.js';
import { type CallContext, type Headers, type Implementation, implement } from '../../rpc/index.js';
import { queueMicrotask } from '../../system/index.js';
import type { InstallSnapshot, RaftMessage } from '../core/message.js';
import { GroupScheduler } from '../group/group-scheduler.js';
import type { GroupInbox, HandoverNote, RaftNetwork } from '../group/network.js';
import type { MemberId } from '../log-entry.js';
import { priorityFromHeaders } from '../priority-header.js';
import type { GroupId, ProposeOptions } from '../replicated-group.js';
import type { SnapshotStore } from '../snapshot-store.js';
import { PeerNetworkCounters } from './counters.js';
import { AHEAD_HEADER, AheadReceiver } from './data-ahead.js';
import type { MessageEnvelope } from './decode-messages.js';
import { forwardCommand, receiveParts } from './forwarding.js';
import { encodeAlive, encodeHandover } from './link-frames.js';
import { NodeLiveness } from './node-liveness.js';
import { PartPacer } from './part-pacer.js';
import { type LocalDirector, Peer, type PeerOwner } from './peer.js';
import { decodeProposal } from './proposal-codec.js';
import { callingDirector, RaftService } from './service.js';
import { type ChunkDeflate, threadedDeflate } from './snapshots/chunk-packer.js';
import { SnapshotReceiver, type SnapshotReceiverHost } from './snapshots/receiver.js';
import { SnapshotSender, type SnapshotSenderHost, Throttle } from './snapshots/sender.js';

export interface PeerNetworkParts extends LocalDirector {
  /** Compresses chunks of snapshots. Default: zlib in its threads. A simulation needs one without threads. */
  readonly deflate?: ChunkDeflate | undefined;
}

/**
 * The network between the directors of a cluster, for all their groups. Serve {@link PeerNetwork.service}, and call
 * {@link PeerNetwork.attach} for each group.
 *
 * Two directors share one stream for each of the classes `control` and `data`. It keeps the order of the messages. All
 * messages that the groups send in one event-loop iteration leave together.
 */
export class PeerNetwork implements RaftNetwork, PeerOwner {
  readonly node: NodeId;
  readonly instance: string;
  readonly counters = new PeerNetworkCounters();
  readonly pacer: PartPacer;
  waitingBytes = 0;
  isClosed = false;
  private isDraining = false;
  private readonly parts: PeerNetworkParts;
  private readonly peers = new Map<NodeId, Peer>();
  private readonly groups = new Map<GroupId, GroupInbox>();
  private readonly scheduler: GroupScheduler;
  /** Peers with messages that wait for `flush`. */
  private dirty: Peer[] = [];
  /** Heartbeats are waiting for those of other groups, until a timer fires. */
  private isWindowOpen = false;
  private readonly lostPeers = new Set<Peer>();
  /** The transfers of snapshots in progress, by group and node. */
  private readonly sending = new Map<string, { readonly sender: SnapshotSender; readonly ended: Promise<void> }>();
  private readonly transfers: SnapshotSenderHost & SnapshotReceiverHost;
  private readonly receiver: SnapshotReceiver;
  private readonly ahead: AheadReceiver;
  readonly liveness: NodeLiveness;

  constructor(parts: PeerNetworkParts) {
    assert(Buffer.byteLength(parts.clusterId) <= 255, 'a cluster id of at most 255 bytes');
    this.parts = { ...parts, headers: { ...parts.headers, [AHEAD_HEADER]: '1' } };
    this.ahead = new AheadReceiver(parts.clock, parts.options.processBytesMax);
    this.node = parts.node;
    this.pacer = new PartPacer(parts.clock);
    this.scheduler = new GroupScheduler(parts.clock, () => this.flush());
    this.instance = Buffer.from(parts.random.bytes(INSTANCE_BYTES)).toString('hex');
    this.transfers = this.transferHost();
    this.receiver = new SnapshotReceiver(this.transfers);
    this.liveness = new NodeLiveness({
      clock: parts.clock,
      random: parts.random,
      intervalMs: parts.options.aliveIntervalMs,
      silentAfterMs: parts.options.aliveTimeoutMs,
      broadcast: (epoch) => this.sendNodeHeartbeat(encodeAlive(epoch)),
      onChange: (node) => {
        for (const inbox of this.groups.values()) inbox.nodeChanged?.(node);
      },
    });
  }

  /** Passes messages for the group to `inbox`. Returns a function that ends this. */
  attach(inbox: GroupInbox): () => void {
    this.groups.set(inbox.id, inbox);
    if (inbox.mayQuiesce === true) this.liveness.start();
    return () => {
      if (this.groups.get(inbox.id) === inbox) this.groups.delete(inbox.id);
    };
  }

  /** The service that the `RpcServer` of this director has to serve. */
  service(): Implementation {
    return implement(RaftService, {
      link: (frames, context) => this.accept(frames, context),
      propose: (input, context) => this.onPropose(input, context),
      proposeParts: async (frames, context) => {
        callingDirector(context);
        return await this.onPropose(await receiveParts(frames), context);
      },
      ahead: (frames, context) => this.ahead.serve(callingDirector(context), frames, context.drainSignal),
      snapshot: (frames, context) => this.receiver.serve(frames, context),
    });
  }

  /**
   * Dials a peer before there is anything to send. A director does this when it starts, so that the others learn
   * immediately that it is a new process.
   */
  connect(node: NodeId): void {
    if (!this.isClosed && node !== this.node) this.peer(node).connect();
  }

  /** Whether the peer has answered on the current connection. */
  isConnected(node: NodeId): boolean {
    return this.peers.get(node)?.isConnected ?? false;
  }

  /** See `Peer.headers`. */
  headersOf(node: NodeId): Headers | undefined {
    return this.peers.get(node)?.headers;
  }

  // RaftNetwork

  send(to: NodeId, group: GroupId, from: MemberId, message: RaftMessage): void {
    if (!this.isClosed) this.peer(to).send(group, from, message);
  }

  async sendAhead(to: NodeId, data: Uint8Array): Promise<boolean> {
    return !this.isClosed && (await this.peer(to).sendAhead(data));
  }

  explainHandover(to: NodeId, note: HandoverNote): void {
    if (!this.isClosed) this.peer(to).sendUrgent(encodeHandover(note));
  }

  defer(run: () => void, isUrgent = false): void {
    this.scheduler.add(run, isUrgent);
  }

  get runsPerSlice(): number {
    return this.scheduler.runsPerSlice;
  }

  /** Sends the waiting messages, except heartbeats, which may wait `windowMs` for those of other groups. */
  flush(windowMs = this.parts.options.heartbeatWindowMs): void {
    if (this.dirty.length === 0) return;
    const { dirty } = this;
    this.dirty = [];
    for (const peer of dirty) {
      peer.isDirty = false;
      if (windowMs > 0 && peer.hasOnlyHeartbeats) this.delayFlush(peer, windowMs);
      else peer.flush();
    }
  }

  /**
   * There is one transfer to a member at a time. A newer message replaces the one in progress, and both promises are
   * settled by the new transfer.
   */
  sendSnapshot(
    to: NodeId,
    group: GroupId,
    from: MemberId,
    message: InstallSnapshot,
    store: SnapshotStore,
  ): Promise<void> {
    if (this.isClosed) return Promise.reject(RpcError.of('CLOSED', `${this.node} is closing`));
    const key = `${group} ${to}`;
    const request = { to, group, from, message, store };
    const present = this.sending.get(key);
    if (present !== undefined) {
      present.sender.renew(request);
      return present.ended;
    }
    const sender = new SnapshotSender(this.transfers, request);
    const ended = sender.run().finally(() => this.sending.delete(key));
    this.sending.set(key, { sender, ended });
    return ended;
  }

  forward(to: NodeId, group: GroupId, command: Uint8Array, options: ProposeOptions): Promise<Uint8Array> {
    const channel = this.isClosed ? undefined : this.peer(to).channelTo();
    if (channel === undefined) {
      const why = this.isClosed ? 'the director is closing' : `the address of ${to} is not known`;
      return Promise.reject(RpcError.of('NOT_CONNECTED', why));
    }
    this.counters.proposalsForwarded += 1;
    return forwardCommand(this.parts, this.pacer, channel, to, group, command, options);
  }

  /**
   * Call before the server drains. Ends the links that other directors have dialed, because the server would wait for
   * these calls. The groups continue over links that this director dials.
   */
  startDraining(): void {
    this.isDraining = true;
    for (const peer of this.peers.values()) peer.stopAccepting();
  }

  /** Ends all links, so that the peers notice immediately. Idempotent. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.liveness.stop();
    const error = RpcError.of('CLOSED', `${this.node} is closing`);
    for (const { sender } of this.sending.values()) sender.stop(error);
    this.receiver.close();
    this.ahead.close();
    for (const peer of this.peers.values()) peer.close(error);
    this.groups.clear();
  }

  // PeerOwner

  deliver(fromNode: NodeId, envelopes: readonly MessageEnvelope[]): void {
    for (const { group, from, message } of envelopes) {
      const inbox = this.groups.get(group);
      if (message.type === 'installSnapshot')
        this.counters.violations += 1; // only a transfer may bring it, after the bytes of the snapshot
      else if (inbox === undefined) this.counters.droppedUnknownGroup += 1;
      else {
        this.counters.messagesReceived += 1;
        const hasReferences = message.type === 'appendRequest' && message.hasReferences;
        const whole = hasReferences ? this.ahead.resolve(fromNode, message) : message;
        if (whole !== undefined) inbox.receive(fromNode, from, whole);
      }
    }
  }

  /** The bytes that have arrived of the snapshot that a group is receiving; `undefined` when it receives none. */
  snapshotBytesReceived(group: GroupId): number | undefined {
    return this.receiver.receivedBytes(group);
  }

  deliverNote(fromNode: NodeId, note: HandoverNote): void {
    this.groups.get(note.group)?.handoverExplained?.(fromNode, note);
  }

  flushSoon(peer: Peer): void {
    if (this.isClosed) return;
    this.scheduler.wake();
    this.markDirty(peer);
  }

  /** The groups are notified after the current call has returned. */
  onLost(peer: Peer): void {
    if (this.lostPeers.size === 0) queueMicrotask(() => this.reportLost());
    this.lostPeers.add(peer);
  }

  // Private

  private transferHost(): SnapshotSenderHost & SnapshotReceiverHost {
    const { clusterId, clock, random, logger, options } = this.parts;
    const transfer = options.snapshot;
    return {
      clusterId,
      clock,
      random,
      logger,
      counters: this.counters,
      transfer,
      zip: this.parts.deflate ?? threadedDeflate,
      throttle: new Throttle(clock, transfer.bytesPerSecond),
      channelTo: (node) => this.peer(node).channelTo(),
      checkCluster: (id, context) => this.checkCluster(id, context),
      inboxOf: (group) => this.groups.get(group),
    };
  }

  private peer(node: NodeId): Peer {
    let peer = this.peers.get(node);
    if (peer === undefined) {
      peer = new Peer(this.parts, this, node);
      this.peers.set(node, peer);
    }
    return peer;
  }

  private sendNodeHeartbeat(frame: Uint8Array): void {
    const groups = [...this.groups.values()];
    for (const peer of this.peers.values()) {
      if (groups.some((inbox) => inbox.hasMemberOn?.(peer.node) === true)) peer.sendNodeHeartbeat(frame);
    }
  }

  private markDirty(peer: Peer): void {
    if (peer.isDirty) return;
    peer.isDirty = true;
    this.dirty.push(peer);
  }

  /** Lets heartbeats wait for those of other groups. */
  private delayFlush(peer: Peer, windowMs: number): void {
    this.markDirty(peer);
    if (this.isWindowOpen) return;
    this.isWindowOpen = true;
    this.parts.clock.setTimer(windowMs, () => this.closeWindow(), { unref: true });
  }

  private closeWindow(): void {
    this.isWindowOpen = false;
    this.flush(0);
  }

  private reportLost(): void {
    const lost = [...this.lostPeers];
    this.lostPeers.clear();
    if (this.isClosed) return;
    for (const { node } of lost) for (const inbox of this.groups.values()) inbox.unreachable(node);
  }

  private accept(frames: AsyncIterable<unknown>, context: CallContext): AsyncIterable<Uint8Array> {
    const from = callingDirector(context);
    if (this.isClosed || this.isDraining) throw RpcError.of('DRAINING', `${this.node} is draining`);
    if (from === this.node) throw RpcError.of('FORBIDDEN', `${from} called itself`);
    for (const [name, value] of Object.entries(this.parts.headers ?? {})) context.setHeader(name, value);
    return this.peer(from).accept(frames, context.headers);
  }

  private onPropose(input: unknown, context: CallContext): Promise<Uint8Array> {
    callingDirector(context);
    const proposal = decodeProposal(input);
    if (proposal === undefined) throw RpcError.of('MESSAGE_UNDECODABLE', 'the bytes are not a forwarded proposal');
    this.checkCluster(proposal.clusterId, context);
    const inbox = this.groups.get(proposal.group);
    if (inbox === undefined) {
      throw RpcError.of('GROUP_UNKNOWN', `${this.node} runs no group ${proposal.group}`, { retryable: false });
    }
    this.counters.proposalsReceived += 1;
    return inbox.proposeHere(proposal.command, {
      timeoutMs: context.remainingMs(),
      priority: proposal.isUrgent ? 'urgent' : priorityFromHeaders(context.headers),
    });
  }

  private checkCluster(clusterId: string, { peer }: CallContext): void {
    if (clusterId === this.parts.clusterId) return;
    this.counters.refusedCluster += 1;
    throw RpcError.of('CLUSTER_MISMATCH', `${peer.id} belongs to cluster ${clusterId}, not to ${this.parts.clusterId}`);
  }
}

const INSTANCE_BYTES = 8;
