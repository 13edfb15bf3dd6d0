import {
  assert,
  type Clock,
  formatAddress,
  IdleTimer,
  isPermanentRejection,
  type Logger,
  type NodeId,
  type Random,
  RpcError,
  type SocketAddress,
  sameAddress,
} from '../../base/index.js';
import {
  backoffMs,
  type ChannelLease,
  type ChannelPool,
  type Headers,
  methodRef,
  type NodeChannel,
} from '../../rpc/index.js';
import type { RaftMessage } from '../core/message.js';
import { traitsOf } from '../core/message-traits.js';
import type { HandoverNote } from '../group/network.js';
import type { MemberId } from '../log-entry.js';
import type { GroupId } from '../replicated-group.js';
import type { PeerNetworkCounters } from './counters.js';
import { AHEAD_HEADER, AheadSender } from './data-ahead.js';
import type { MessageEnvelope } from './decode-messages.js';
import { encodeHello, type LinkHello } from './link-frames.js';
import type { NodeLiveness } from './node-liveness.js';
import type { PeerNetworkOptions } from './options.js';
import { OutgoingBatch } from './outgoing-batch.js';
import { OutgoingData } from './outgoing-data.js';
import type { PartPacer } from './part-pacer.js';
import { ActiveLink, LINK_CLASSES, type LinkClass, PeerLink, type PeerLinkOwner } from './peer-link.js';
import { RaftService } from './service.js';

/** The director of this process. */
export interface LocalDirector {
  /** This director. */
  readonly node: NodeId;
  /** Directors of another cluster are rejected, regardless of their certificates. At most 255 bytes. */
  readonly clusterId: string;
  /**
   * The channels to the other directors. Their pauses between connection attempts should be at most a second. The owner
   * of the pool closes it after the network.
   */
  readonly channels: ChannelPool;
  /**
   * The address of a node. While it is `undefined`, messages to the node are dropped unless the node has dialed this
   * one.
   */
  addressOf(node: NodeId): SocketAddress | undefined;
  /** The address at which this director listens. It is advertised to peers. */
  readonly selfAddress?: SocketAddress | undefined;
  /** Sent at the start of each link, in both directions; see {@link Peer.headers}. */
  readonly headers?: Headers | undefined;
  /** Called whenever a peer advertises its address, even when it is the same as before. */
  readonly onPeerAddress?: ((node: NodeId, address: SocketAddress) => void) | undefined;
  /** Called when a director of another cluster has sent its hello. */
  readonly onForeignPeer?: ((node: NodeId, address: SocketAddress) => void) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly options: PeerNetworkOptions;
}

/** What all peers of a director share, and where their input goes. */
export interface PeerOwner {
  /** A random number that this process chose at its start, so that peers notice a restart. */
  readonly instance: string;
  readonly counters: PeerNetworkCounters;
  readonly pacer: PartPacer;
  readonly liveness: Pick<NodeLiveness, 'onAlive'>;
  readonly isClosed: boolean;
  /** Bytes that wait to be sent, for all peers together. */
  waitingBytes: number;
  deliver(fromNode: NodeId, envelopes: readonly MessageEnvelope[]): void;
  deliverNote(fromNode: NodeId, note: HandoverNote): void;
  /** Messages wait for {@link Peer.flush}. */
  flushSoon(peer: Peer): void;
  /** Messages to the peer were lost. */
  onLost(peer: Peer): void;
}

/**
 * Another director, with the links to it and the messages that wait for it.
 *
 * Links come in pairs, one for each traffic class. Both links of a pair are dialed together and use the same
 * connection. When the peer is silent on the link for control messages, both are abandoned.
 *
 * Both directors may dial. A link carries frames in both directions, so one pair is enough. When both directors have
 * dialed, both use the pair of the one with the smaller id, so that replies share datagrams with acknowledgements. A
 * round trip of one message took 35 us that way, 59 us with a connection for each direction, and 65 us with a call for
 * each message (300 bytes, loopback, both ends in one process).
 */
export class Peer implements PeerLinkOwner {
  readonly node: NodeId;
  /** Messages wait for the next `flush`. */
  isDirty = false;
  /** The `LocalDirector.headers` that came with the peer's last hello. They are kept while it is unreachable. */
  headers: Headers | undefined;
  private readonly local: LocalDirector;
  private readonly network: PeerOwner;
  private readonly batches: { readonly control: OutgoingBatch; readonly data: OutgoingData };
  private readonly ahead: AheadSender;
  private readonly dialed: Partial<Record<LinkClass, PeerLink | undefined>> = {};
  private readonly accepted: Partial<Record<LinkClass, PeerLink | undefined>> = {};
  private readonly inUse: Readonly<Record<LinkClass, ActiveLink>> = {
    control: new ActiveLink(),
    data: new ActiveLink(),
  };
  /** All links, including those that are being replaced. */
  private readonly links = new Set<PeerLink>();
  /** The channel to the peer; `undefined` until the peer is first dialed. */
  private route: PeerRoute | undefined;
  /** Bytes that wait to be sent to this peer. */
  private waitingBytes = 0;
  /** The instance of the peer's last hello. */
  private instance: string | undefined;
  /** Links in a row that ended before a hello, and the earliest time for the next attempt. */
  private failures = 0;
  private retryMs = 0;
  /** Limits the wait for a hello on the dialed links. After a pause of this process, it leaves time to read one. */
  private dialTimer: IdleTimer | undefined;
  private isDialOverdue = false;
  /** When the peer was last checked for silence. */
  private silenceCheckedMs = 0;
  /** Warnings that were logged since the last hello. */
  private readonly logged = new Set<string>();

  constructor(local: LocalDirector, network: PeerOwner, node: NodeId) {
    this.local = local;
    this.network = network;
    this.node = node;
    this.batches = { control: new OutgoingBatch(), data: new OutgoingData(network.pacer) };
    this.ahead = new AheadSender({
      clock: local.clock,
      random: local.random,
      pacer: network.pacer,
      compressAboveBytes: local.options.compressAboveBytes,
      send: ({ group, from, message }) => this.enqueue(group, from, message),
    });
  }

  /** Whether the peer has answered on some link. */
  get isConnected(): boolean {
    for (const link of this.links) if (link.hello !== undefined) return true;
    return false;
  }

  send(group: GroupId, from: MemberId, message: RaftMessage): void {
    if (message.type === 'appendRequest') this.ahead.sendAppend({ group, from, message });
    else this.enqueue(group, from, message);
  }

  /** See `RaftNetwork.sendAhead`. */
  async sendAhead(data: Uint8Array): Promise<boolean> {
    const channel = this.isConnected && this.headers?.[AHEAD_HEADER] !== undefined ? this.channelTo() : undefined;
    // Appends wait for the transfer, so it must not wait for a dial that may never succeed.
    if (channel?.state !== 'ready') {
      channel?.connect();
      return false;
    }
    this.network.counters.frameBytesSent += data.length;
    return await this.ahead.sendData(channel, data);
  }

  get pacer(): PartPacer {
    return this.network.pacer;
  }

  /** Whether only heartbeats and replies to them are waiting. */
  get hasOnlyHeartbeats(): boolean {
    return this.batches.data.length === 0 && this.batches.control.hasOnlyHeartbeats;
  }

  /** Passes the waiting messages to the links, or drops them when there is no link. */
  flush(): void {
    const nowMs = this.local.clock.nowMs();
    this.watchSilence(nowMs);
    for (const trafficClass of LINK_CLASSES) this.flushClass(trafficClass, nowMs);
  }

  /** Sends a node heartbeat, unless earlier frames still wait. Dials like `flush`. */
  sendNodeHeartbeat(frame: Uint8Array): void {
    const nowMs = this.local.clock.nowMs();
    this.watchSilence(nowMs);
    const link = this.linkFor('control', nowMs);
    if (link?.out.length === 0) link.out.push(frame);
  }

  /** Sends a frame ahead of the control messages that wait for `flush`. */
  sendUrgent(frame: Uint8Array): void {
    this.inUse.control.choose(this.linkFor('control', this.local.clock.nowMs()))?.out.push(frame);
  }

  /** Dials the peer unless it answers on a link. */
  connect(): void {
    const nowMs = this.local.clock.nowMs();
    this.leaveOldAddress(nowMs);
    this.watchSilence(nowMs);
  }

  /** Accepts a link that the peer has opened. Returns the frames for the peer. */
  accept(frames: AsyncIterable<unknown>, headers: Headers): AsyncIterable<Uint8Array> {
    if (this.links.size >= LINKS_MAX) throw RpcError.of('OVERLOADED', `${this.node} already has ${LINKS_MAX} links`);
    const link = new PeerLink(this, 'control', false);
    link.headers = headers;
    this.links.add(link);
    void link.read(frames);
    return link.out;
  }

  /** The channel for calls to the peer; `undefined` when its address is not known. */
  channelTo(): NodeChannel | undefined {
    const { local, route } = this;
    const address = local.addressOf(this.node);
    if (route !== undefined && (address === undefined || sameAddress(route.address, address) || this.isDialed())) {
      return route.lease.channel;
    }
    // The peer has moved, so calls to its old address would never be answered.
    route?.lease.channel.reconnect();
    this.leaveRoute();
    if (address === undefined) return undefined;
    const lease = local.channels.acquire({ address, role: 'director', id: this.node });
    const stopFollowing = lease.channel.onReplaced(() => {
      if (this.isDialed()) this.dial(local.clock.nowMs());
    });
    this.route = { address, lease, stopFollowing };
    return lease.channel;
  }

  /** Ends the links that the peer has dialed, because the server is about to close, and dials itself. */
  stopAccepting(): void {
    const accepted = [...this.links].filter((link) => !link.isDialed);
    for (const link of accepted) link.break(RpcError.of('DRAINING', `${this.local.node} is draining`));
    if (accepted.length > 0) this.connect();
  }

  /** Ends all links. */
  close(error: RpcError): void {
    for (const link of [...this.links]) link.break(error);
    this.ahead.abandon();
    this.dialTimer?.stop();
    this.leaveRoute();
  }

  // LinkOwner

  onHello(link: PeerLink, hello: LinkHello): void {
    const { local, network } = this;
    if (hello.clusterId !== local.clusterId) {
      network.counters.refusedCluster += 1;
      const message = `${this.node} belongs to cluster ${hello.clusterId}, but ${local.node} to ${local.clusterId}`;
      this.warnOnce('CLUSTER_MISMATCH', `${message}: ${FOREIGN_ADVICE}`);
      if (hello.address !== undefined) local.onForeignPeer?.(this.node, hello.address);
      throw RpcError.of('CLUSTER_MISMATCH', message);
    }
    const trafficClass = LINK_CLASSES[hello.classNumber] ?? 'data';
    if (link.isDialed && trafficClass !== link.trafficClass) {
      throw RpcError.of('PEER_VIOLATION', 'the reply to a link has a different traffic class');
    }
    if (this.instance !== undefined && this.instance !== hello.instance) this.onRestarted(link, hello.instance);
    this.instance = hello.instance;
    this.headers = link.headers;
    this.failures = 0;
    this.retryMs = 0;
    this.logged.clear();
    network.counters.linksOpened += 1;
    if (!link.isDialed) this.useAccepted(link, trafficClass);
    if (hello.address !== undefined) local.onPeerAddress?.(this.node, hello.address);
  }

  onReceived(_link: PeerLink, bytes: number): void {
    this.network.counters.framesReceived += 1;
    this.network.counters.frameBytesReceived += bytes;
  }

  onMessages(envelopes: readonly MessageEnvelope[]): void {
    this.network.deliver(this.node, envelopes);
  }

  onAlive(epoch: number): void {
    this.network.liveness.onAlive(this.node, epoch);
  }

  onHandover(note: HandoverNote): void {
    this.network.deliverNote(this.node, note);
  }

  onViolation(what: string): void {
    this.network.counters.violations += 1;
    this.warnOnce('violation', `${this.node} sent ${what}`);
  }

  onEnd(link: PeerLink, error: RpcError | undefined): void {
    const { local, network } = this;
    this.links.delete(link);
    const slots = link.isDialed ? this.dialed : this.accepted;
    if (slots[link.trafficClass] === link) slots[link.trafficClass] = undefined;
    if (network.isClosed || link.isRetired) return;
    if (link.isDialed && link.hello === undefined) {
      this.retryMs = local.clock.nowMs() + backoffMs(REDIAL, this.failures, local.random.float());
      this.failures += 1;
    }
    if (error === undefined) return;
    if (link.hello !== undefined) network.counters.linksBroken += 1;
    if (isPermanentRejection(error)) this.warnOnce(error.reason, error.message);
    this.ahead.abandon();
    network.onLost(this);
  }

  count(bytes: number): void {
    this.waitingBytes += bytes;
    this.network.waitingBytes += bytes;
  }

  // Private

  private enqueue(group: GroupId, from: MemberId, message: RaftMessage): void {
    const { network } = this;
    const { trafficClass } = traitsOf(message);
    assert(trafficClass !== 'bulk', 'snapshots to be sent with sendSnapshot');
    if (this.isOverBudget(trafficClass, group, message)) {
      network.counters.droppedOverBudget += 1;
      if (message.type === 'appendRequest' && message.entries.length > 0) network.onLost(this);
      return;
    }
    this.count(this.batches[trafficClass].add(group, from, message));
    network.counters.messagesSent += 1;
    network.flushSoon(this);
  }

  /** Control messages and small batches have their own bounds, so that large entries never cause their loss. */
  private isOverBudget(trafficClass: LinkClass, group: GroupId, message: RaftMessage): boolean {
    if (trafficClass === 'control') return (this.inUse.control.link?.out.smallBytes ?? 0) > CONTROL_BYTES_MAX;
    const { peerBytesMax, processBytesMax } = this.local.options;
    const isFull = this.waitingBytes > peerBytesMax || this.network.waitingBytes > processBytesMax;
    return isFull && this.batches.data.isLarge(group, message);
  }

  private flushClass(trafficClass: LinkClass, nowMs: number): void {
    const batch = this.batches[trafficClass];
    const waiting = batch.length;
    if (waiting === 0) return;
    this.count(-waiting);
    const best = this.linkFor(trafficClass, nowMs);
    const link = this.inUse[trafficClass].choose(best);
    const { counters } = this.network;
    if (link === undefined) {
      batch.clear();
      counters.droppedUnreachable += 1;
      this.network.onLost(this);
      return;
    }
    const { frames, bytes } = batch.moveTo(link.out);
    counters.framesSent += frames;
    counters.frameBytesSent += bytes;
    this.inUse[trafficClass].sent(best);
  }

  /** The best link for a class. Dials when there is none, or when the one to prefer is missing. */
  private linkFor(trafficClass: LinkClass, nowMs: number): PeerLink | undefined {
    const accepted = this.accepted[trafficClass];
    const isFirst = this.local.node < this.node;
    if (accepted !== undefined && !isFirst) return accepted;
    if (this.dialed[trafficClass] === undefined) this.dial(nowMs);
    const dialed = this.dialed[trafficClass];
    const isReady = dialed?.hello !== undefined && !dialed.mayBeLost;
    return accepted !== undefined && !isReady ? accepted : dialed;
  }

  /**
   * Opens a pair of links, which replaces the current one. They can be used immediately: frames wait for the
   * connection.
   */
  private dial(nowMs: number): void {
    if (nowMs < this.retryMs || this.network.isClosed) return;
    const channel = this.channelTo();
    if (channel === undefined) return;
    this.startDialTimer();
    for (const trafficClass of LINK_CLASSES) {
      const link = new PeerLink(this, trafficClass, true);
      this.links.add(link);
      this.dialed[trafficClass]?.retire();
      this.dialed[trafficClass] = link;
      link.out.push(this.helloFor(trafficClass));
      link.unansweredMs = nowMs;
      const onHeaders = (received: Headers): void => {
        link.headers = received;
      };
      const options = { priority: trafficClass, timeoutMs: 0, compress: this.local.options.compressAboveBytes };
      void link.read(channel.bidiStream(LINK, link.out, { headers: this.local.headers, onHeaders, ...options }));
    }
  }

  private startDialTimer(): void {
    this.dialTimer?.stop();
    this.isDialOverdue = false;
    this.dialTimer = new IdleTimer(this.local.clock, this.local.options.connectMsMax, () => {
      this.isDialOverdue = true;
    });
  }

  /** Uses a link that the peer has dialed, in place of an earlier one. */
  private useAccepted(link: PeerLink, trafficClass: LinkClass): void {
    link.trafficClass = trafficClass;
    this.accepted[trafficClass]?.retire();
    this.accepted[trafficClass] = link;
    const dialed = this.dialed[trafficClass];
    if (dialed?.hello !== undefined) dialed.mayBeLost = true;
    link.out.push(this.helloFor(trafficClass));
  }

  private helloFor(trafficClass: LinkClass): Uint8Array {
    const { instance } = this.network;
    const { clusterId, selfAddress } = this.local;
    return encodeHello({ classNumber: LINK_CLASSES.indexOf(trafficClass), instance, clusterId, address: selfAddress });
  }

  /**
   * Pings a peer that has been silent for a while, and abandons its links when it does not answer. Called when
   * something is about to be sent. Only links for control messages are watched, because their frames never wait behind
   * log entries: the best one, and those on the connections that the messages still use.
   */
  private watchSilence(nowMs: number): void {
    const link = this.linkFor('control', nowMs);
    if (link === undefined) return;
    if (this.dialed.control !== link) this.watchUnused(this.dialed.control, nowMs);
    if (link.hello === undefined && this.isDialOverdue) {
      this.onSilence(link.unansweredMs, nowMs);
      this.retryMs = nowMs; // The wait already served as backoff.
      return;
    }
    const other = (link.isDialed ? this.accepted : this.dialed).control;
    const data = this.inUse.data.link;
    const isOtherUsed = this.inUse.control.avoids(link) || (data?.isUsable === true && data.isDialed !== link.isDialed);
    const isSilent = (each: PeerLink | undefined) => each?.probe(nowMs, this.silenceCheckedMs, this.local.options);
    const silent = (isOtherUsed ? [link, other] : [link]).find(isSilent);
    this.silenceCheckedMs = nowMs;
    if (silent !== undefined) this.onSilence(silent.unansweredMs, nowMs);
  }

  /**
   * Messages use a link of the peer, because ours has no answer yet. Snapshots and forwarded commands still need our
   * connection, so it is redialed when that takes too long.
   */
  private watchUnused(link: PeerLink | undefined, nowMs: number): void {
    if (link === undefined || link.hello !== undefined || !this.isDialOverdue) return;
    this.startDialTimer();
    link.unansweredMs = nowMs;
    this.route?.lease.channel.onSilence(nowMs - this.local.options.connectMsMax);
  }

  private onSilence(sinceMs: number, nowMs: number): void {
    this.network.counters.silences += 1;
    const message = `${this.node} has not answered for ${Math.round(nowMs - sinceMs)} ms`;
    for (const link of [...this.links]) link.break(RpcError.of('CONNECTION_LOST', message));
    this.route?.lease.channel.onSilence(sinceMs);
  }

  /** The peer is a new process. Ends the links to the old one, whose messages are lost. */
  private onRestarted(link: PeerLink, instance: string): void {
    this.network.counters.restarts += 1;
    const error = RpcError.of('CONNECTION_LOST', `${this.node} was restarted`);
    for (const other of [...this.links]) {
      const isOld = other.hello === undefined ? other.isDialed && !link.isDialed : other.hello.instance !== instance;
      if (other !== link && isOld) other.break(error);
    }
    if (!link.isDialed) this.route?.lease.channel.reconnect();
  }

  /** Whether the peer has answered on a link that was dialed here. */
  private isDialed(): boolean {
    return LINK_CLASSES.some((trafficClass) => this.dialed[trafficClass]?.hello !== undefined);
  }

  /** Abandons links that still wait for an answer from an address which the peer has left. */
  private leaveOldAddress(nowMs: number): void {
    const address = this.local.addressOf(this.node);
    if (this.route === undefined || address === undefined || sameAddress(this.route.address, address)) return;
    if (this.isDialed()) return;
    const error = RpcError.of('CONNECTION_LOST', `${this.node} has moved to ${formatAddress(address)}`);
    for (const link of [...this.links]) if (link.isDialed) link.break(error);
    this.retryMs = nowMs;
  }

  private leaveRoute(): void {
    this.route?.stopFollowing();
    this.route?.lease.release();
    this.route = undefined;
  }

  private warnOnce(key: string, message: string): void {
    if (this.logged.has(key)) return;
    this.logged.add(key);
    this.local.logger.warn({ peer: this.node }, message);
  }
}

interface PeerRoute {
  readonly address: SocketAddress;
  readonly lease: ChannelLease;
  /** Stops dialing new links when the channel replaces its connection. */
  readonly stopFollowing: () => void;
}

const LINK = methodRef(RaftService, 'link');
/**
 * Twice the number of links that two directors need: for two classes, dialed and accepted, each with one being
 * replaced.
 */
const LINKS_MAX = 16;
const REDIAL = { baseMs: 20, maxMs: 1_000 };
/** Maximum bytes of control messages that wait for a link. */
const CONTROL_BYTES_MAX = 1024 * 1024;

const FOREIGN_ADVICE =
  'stop the one that is left over from before a `recover` or `restore`, and add it again with an empty data directory; if the clusters are unrelated, give them different addresses';
