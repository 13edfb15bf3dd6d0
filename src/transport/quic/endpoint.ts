import {
  CLOSE_CODES,
  connectionLimitMessage,
  isError,
  isPrivateAddress,
  LIMITS,
  messageOf,
  type NodeRole,
  type PeerIdentity,
  pollUntil,
  type SocketAddress,
  sameAddress,
  serverNameOf,
} from '../../base/index.js';
import { BufferBudget } from '../buffer-budget.js';
import type { CloseReason } from '../close-reasons.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import {
  type ConnectTarget,
  type DatagramChannel,
  type DatagramOptions,
  type DatagramReceiver,
  isQuicByte,
  type NodeEndpoint,
} from '../endpoint.js';
import { handshakeQueue } from '../handshake-queue.js';
import { Housekeeping, housekeepingIntervalMs } from '../housekeeping.js';
import type { SendSchedulerFactory } from '../send-scheduler.js';
import { firstTicketKey } from '../tls/credentials.js';
import { createMemorySessionStore } from '../tls/memory-session-store.js';
import type { PeerCertificates } from '../tls/peer-certificate.js';
import { SessionCache } from '../tls/session-cache.js';
import { TlsEndpoint, type TlsEndpointOptions } from '../tls/tls-endpoint.js';
import { DelayedAcks } from './connection/ack-delay.js';
import { QuicConnection, type QuicConnectionHost } from './connection/connection.js';
import type { FollowUpContext } from './connection/follow-ups.js';
import { Promotions } from './connection/promotions.js';
import { loadEngine } from './engines.js';
import { longPathsOf } from './long-paths.js';
import type { CongestionControl, Engine, EngineName, NativeConfig } from './native.js';
import type { TransportOptions } from './options.js';
import { PeerCosts } from './peer-costs.js';
import { RunQueue } from './run-queue.js';
import { type AcceptDecision, Acceptor, type DatagramSource } from './socket/acceptor.js';
import { AddressSockets } from './socket/address-sockets.js';
import { newConnectionId, supportsFragments } from './socket/connection-id.js';
import { type BatchedSocket, DatagramBatch, DatagramSocket } from './socket/datagram-socket.js';
import { FirstFlights, type SocketRead } from './socket/first-flights.js';
import { ForeignDatagrams } from './socket/foreign-datagrams.js';
import { FRAGMENT, PACKET_BYTES_MAX } from './socket/fragments.js';
import { DatagramInbox } from './socket/inbox.js';
import { type LongHeader, parseLongHeader } from './socket/long-header.js';
import { Routes } from './socket/routes.js';
import { isProbeSized, StatelessResets } from './socket/stateless-resets.js';
import { datagramBytesFor, TlsContext } from './tls-context.js';
import { YoungCollector } from './young-collector.js';

export interface QuicEndpointOptions extends TlsEndpointOptions {
  readonly transport: TransportOptions;
  /** Creates the send scheduler for each connection (`ClassScheduler`). */
  readonly scheduler: SendSchedulerFactory;
  /** Detects peers whose datagrams cost too much CPU time. All sockets of a node share one. Default: a new one. @internal */
  readonly peerCosts?: PeerCosts | undefined;
  /** When a packet to each director was last lost. All sockets of a node share one map. Default: a new one. @internal */
  readonly lastLossMs?: FollowUpContext['lastLossMs'] | undefined;
}

/**
 * Creates an endpoint on a new UDP socket.
 *
 * @throws FlotillaError `NATIVE_UNAVAILABLE`, `CERT_MISSING`, `CERT_INVALID`, `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`,
 *   `OPTION_INVALID`
 */
export async function createQuicEndpoint(options: QuicEndpointOptions): Promise<QuicEndpoint> {
  const { transport, clock, random, logger } = options;
  const ticketKey = firstTicketKey(options.ticketKey, random);
  const engine = await loadEngine(transport.engine, logger);
  const tls = await TlsContext.load(engine, transport, options.tls, clock, logger, ticketKey);
  const socket = await DatagramSocket.bind(options.listen, transport);
  if (socket.buffers.receiveBytes < transport.socketBufferBytes) {
    const hint =
      'the kernel granted smaller socket buffers than requested: raise net.core.rmem_max and net.core.wmem_max';
    logger.info({ askedBytes: transport.socketBufferBytes, ...socket.buffers }, hint);
  }
  return new QuicEndpoint(options, engine, tls, socket);
}

/**
 * The QUIC endpoint, which carries client and server connections on one UDP port. `createQuicEndpoint` creates it.
 *
 * Its owner calls `listen` to accept connections and `datagrams` to share the port, both at any time, and `connect` for
 * each outbound connection. `setTicketKey` and `reloadTls` renew keys and certificates. `close` shuts everything down.
 * Its connections see it only as a {@link QuicConnectionHost}.
 */
export class QuicEndpoint extends TlsEndpoint<TlsContext, QuicConnection> implements NodeEndpoint {
  readonly engine: EngineName;
  /** @internal */
  readonly backdatesPackets: boolean;
  /** The `longPackets` option, with `auto` resolved. */
  readonly longPackets: Exclude<TransportOptions['longPackets'], 'auto'>;
  readonly address: SocketAddress;
  /** @internal */
  readonly socket: DatagramSocket;
  /** @internal */
  readonly batch: DatagramBatch;
  readonly options: TransportOptions;
  /** @internal */
  readonly sessions: SessionCache;
  /** @internal */
  readonly scheduler: SendSchedulerFactory;
  /** @internal */
  readonly peerCosts: PeerCosts;
  /** @internal */
  readonly followUps: FollowUpContext | undefined;
  /** @internal */
  readonly handshakeBuffers = new BufferBudget(LIMITS.handshakesSharedBytesMax);
  private readonly isBulk: boolean;
  /** @internal */
  readonly certificates: PeerCertificates = this.tls.certificates;
  /** @internal */
  readonly inbox: DatagramInbox<QuicConnection>;
  /** @internal */
  readonly lateAcks: DelayedAcks;
  /** @internal */
  readonly garbage: YoungCollector | undefined;
  /** @internal */
  readonly receiveBuffer = Buffer.allocUnsafeSlow(RECEIVE_BUFFER_BYTES);
  /** @internal */
  readonly burstBytes: number;
  private readonly addressSockets: AddressSockets;
  private readonly promotions = new Promotions(this.live);
  private readonly longPaths = longPathsOf(this.clock);
  private readonly algorithms = new WeakMap<QuicConnection, CongestionControl>();
  private readonly acceptor: Acceptor;
  private readonly firstFlights: FirstFlights<QuicConnection>;
  private readonly resets: StatelessResets;
  private readonly foreign: ForeignDatagrams;
  private readonly runQueue: RunQueue<QuicConnection>;
  private readonly housekeeping: Housekeeping<QuicConnection>;
  private readonly routes = new Routes<QuicConnection>();

  constructor(given: QuicEndpointOptions, engine: Engine, tls: TlsContext, socket: DatagramSocket) {
    super(given, tls, given.transport.certificateCheckMs);
    this.engine = engine.name;
    this.backdatesPackets = engine.name === 'matrixai';
    this.isBulk = given.trafficClass === 'bulk';
    this.socket = socket;
    this.address = socket.address;
    this.options = given.transport;
    this.longPackets = longPacketsOf(given, this.engine);
    this.scheduler = given.scheduler;
    this.sessions = new SessionCache(given.sessions ?? createMemorySessionStore(), tls.sessionOwner);
    this.peerCosts = given.peerCosts ?? new PeerCosts(given.clock);
    const followUps = { clock: this.clock, isBulk: this.isBulk, lastLossMs: given.lastLossMs ?? new Map() };
    this.followUps = this.identity.role === 'director' ? followUps : undefined;
    this.batch = new DatagramBatch(socket, this.counters);
    this.burstBytes = Math.min(Math.max(this.socket.buffers.receiveBytes >>> 2, BURST_BYTES_MIN), BURST_BYTES_MAX);
    this.inbox = new DatagramInbox(this.clock, this.budget, this.deliver, this.isBulk);
    this.addressSockets = new AddressSockets(socket, this, (added) =>
      this.receiveAt({ socket: added, batch: new DatagramBatch(added, this.counters) }),
    );
    this.runQueue = new RunQueue(this.clock, this.budget, this.poll, this.isBlocked, () => this.inbox.isShortIteration);
    const { collectAfterBytes } = this.options;
    this.garbage = collectAfterBytes > 0 ? new YoungCollector(collectAfterBytes) : undefined;
    this.lateAcks = new DelayedAcks(this.clock);
    this.resets = new StatelessResets(this.tls.privateKey, this.address, this.counters, this.clock);
    const { options, counters, random, clock } = this;
    this.acceptor = new Acceptor({ engine, options, counters, random, clock }, this.newId);
    this.firstFlights = new FirstFlights(handshakeQueue(clock), options.handshakeTimeoutMs, this.startHandshake);
    this.foreign = new ForeignDatagrams(this.socket, this.counters, this.logger, this.clock);
    this.receiveAt(this);
    const intervalMs = housekeepingIntervalMs(options);
    this.housekeeping = new Housekeeping(this.clock, this.timers, intervalMs, this.live, this.housekeep);
  }

  get segmentation(): string {
    return this.socket.segmentation;
  }

  override listen(accept: (connection: Connection) => ConnectionHandler): void {
    super.listen(accept);
    this.addressSockets.update();
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const connection = new QuicConnection(this, target.address, target, handler);
    this.live.add(connection);
    this.housekeeping.schedule();
    if (this.closing !== undefined) connection.close(CLOSE_CODES.NONE, 'the endpoint is closed');
    else if (this.live.size > this.options.connectionsMax) {
      connection.fail(this.limitMessage);
    } else void this.dial(connection, target);
    return connection;
  }

  *connections(): IterableIterator<Connection> {
    for (const connection of this.live) if (connection.isListed) yield connection;
  }

  datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel {
    this.socket.coalesced.foreignPrefixBytes = options.prefixBytes ?? 0;
    return this.foreign.open(receive, options);
  }

  /** @internal */
  schedule(connection: QuicConnection): void {
    this.runQueue.add(connection);
  }

  /** @internal */
  waitForSocket(connection: QuicConnection): void {
    this.runQueue.addBlocked(connection);
  }

  /** @internal */
  accept(connection: Connection): ConnectionHandler | undefined {
    return this.acceptHandler?.(connection);
  }

  /** @internal */
  refusePeer({ peer }: QuicConnection): void {
    if (peer === undefined || this.peerCosts.isRefused(peer.fingerprint)) return;
    this.peerCosts.refuse(peer.fingerprint);
    this.logger.warn(
      { peer: peer.id, peerRole: peer.role },
      'packets from a peer use too much CPU time; it is blocked for a minute',
    );
    this.checkCertificates();
  }

  /** @internal */
  ended(connection: QuicConnection): void {
    this.live.delete(connection);
    this.firstFlights.delete(connection);
    this.acceptor.onHandshakeEnd(connection);
  }

  /** @internal */
  forget(connection: QuicConnection): void {
    this.routes.delete(connection);
  }

  /** Handshakes have their own limit, so that a peer can complete one and learn why it is refused. @internal */
  get isFull(): boolean {
    const { connectionsMax } = this.options;
    return this.live.size > connectionsMax && this.live.size - this.acceptor.countUnopened() >= connectionsMax;
  }

  /** @internal */
  refuseAsFull(peer: PeerIdentity): CloseReason {
    return this.refuseAtLimit(peer, this.limitMessage);
  }

  private get limitMessage(): string {
    return connectionLimitMessage('transport.connectionsMax', this.options.connectionsMax, this.identity.id);
  }

  private readonly isBlocked = (): boolean => this.socket.isBlocked() || this.addressSockets.isBlocked();

  private receiveAt(via: BatchedSocket): void {
    via.socket.onDatagram(
      this.budget,
      (datagrams, host, port, isLast, segmentBytes) =>
        this.onDatagrams(via, datagrams, host, port, isLast, segmentBytes),
      (error) => this.logger.warn({ error: error.message }, 'UDP socket error'),
    );
  }

  /** The first datagram determines where all of them are routed. */
  private onDatagrams(
    via: BatchedSocket,
    datagrams: Buffer,
    host: string,
    port: number,
    isLast: boolean,
    segmentBytes: number,
  ): boolean {
    const { counters } = this;
    const count = datagrams.length === segmentBytes ? 1 : Math.ceil(datagrams.length / segmentBytes);
    const datagram = count === 1 ? datagrams : datagrams.subarray(0, segmentBytes);
    counters.datagramsReceived += count;
    counters.bytesReceived += datagrams.length;
    counters.datagramsJoined += isLast ? count - 1 : count;
    if (isLast) this.inbox.onRead();
    if (datagram.length > 0 && !isQuicByte(datagram[0] as number)) {
      if (this.inbox.backlog.admitsConnectionless()) this.foreign.receive(datagram, { host, port, socket: via.socket });
      else counters.foreignDropped += 1;
      return true;
    }
    try {
      const connection = this.find(via, datagram, host, port);
      if (connection === undefined) return false;
      if (!connection.path.accepts(datagrams.length, host, port, via, connection.confirmed)) {
        this.deliverFrom(connection, datagram, { host, port });
        return false;
      }
      const isKept = this.firstFlights.has(connection)
        ? this.firstFlights.keep(connection, { datagrams, segmentBytes })
        : this.inbox.add(connection, datagrams, isLast, segmentBytes);
      if (isKept) return true;
      counters.droppedOverBudget += count;
    } catch (error) {
      this.closeAfterError(undefined, error);
    }
    return false;
  }

  /** Handles a datagram from an address that its connection does not know. */
  private deliverFrom(connection: QuicConnection, datagram: Buffer, from: SocketAddress): void {
    const { native, path, confirmed, usable } = connection;
    try {
      const hasShortHeader = ((datagram[0] as number) & 0xc0) === 0x40;
      if (hasShortHeader && native !== undefined && confirmed && usable && path.mayMigrate(native))
        connection.receive(datagram, true, datagram.length, from);
      else this.counters.droppedAddressMismatch += 1;
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  }

  private readonly deliver = (
    connection: QuicConnection,
    datagram: Buffer,
    isLast: boolean,
    segmentBytes: number,
  ): void => {
    try {
      const wasConfirmed = connection.confirmed;
      if (datagram[0] !== FRAGMENT) connection.receive(datagram, isLast, segmentBytes);
      else connection.receiveFragments(datagram, isLast);
      if (!wasConfirmed) this.recordPath(connection);
      if (connection.confirmed) this.acceptor.onHandshakeEnd(connection);
      else if (connection.state === 'closed') this.acceptor.onInvalidInitial(connection.remote.host);
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  private readonly startHandshake = (connection: QuicConnection, reads: readonly SocketRead[]): void => {
    this.acceptor.onHandshakeStart(connection);
    for (const { datagrams, segmentBytes } of reads) this.deliver(connection, datagrams, true, segmentBytes);
    // The next iteration may be far away, and the answer to a TCP probe must not overtake this one.
    this.poll(connection);
  };

  /** Finds a datagram's connection. A client's first packet may create it. */
  private find({ socket }: BatchedSocket, datagram: Buffer, host: string, port: number): QuicConnection | undefined {
    const { counters } = this;
    if (((datagram[0] ?? 0) & 0x80) !== 0) return this.findByLongHeader(datagram, { host, port, socket });
    if (datagram.length < SHORT_HEADER_BYTES_MIN) {
      counters.droppedMalformed += 1;
      return undefined;
    }
    const connection = this.routes.findByShortHeader(datagram);
    if (connection !== undefined) return connection;
    counters.droppedUnknownConnection += 1;
    // An answer that overtakes queued handshakes would tell their clients that only small datagrams arrive.
    if (isProbeSized(datagram) && !this.firstFlights.isEmpty) return undefined;
    this.resets.receive(datagram, host, port, this.live, this.isServing ? socket : undefined);
    return undefined;
  }

  private findByLongHeader(datagram: Buffer, from: DatagramSource): QuicConnection | undefined {
    const header = parseLongHeader(datagram);
    if (header === undefined) {
      this.counters.droppedMalformed += 1;
      return undefined;
    }
    if (from.socket === this.socket && this.isServing) this.addressSockets.update();
    const known = this.routes.find(header.dcid);
    if (known !== undefined) return known;
    if (!this.isServing) {
      if (header.type === 'initial') this.counters.connectionsRefused += 1;
      else this.counters.droppedUnknownConnection += 1;
      return undefined;
    }
    if (!this.inbox.backlog.admitsConnectionless()) {
      this.counters.droppedOverBudget += 1;
      return undefined;
    }
    const admission = this.acceptor.admit(datagram, header, from);
    return admission === undefined
      ? undefined
      : this.createAccepted(admission, header, { host: from.host, port: from.port });
  }

  private createAccepted(admission: AcceptDecision, header: LongHeader, remote: SocketAddress): QuicConnection {
    const { originalId, assignedId } = admission;
    const ownId = assignedId ?? this.newId(remote.host);
    const hasLongPackets = supportsFragments(ownId) && supportsFragments(header.scid);
    const algorithm = this.congestionControlFor(remote.host);
    const { config, fragmentBytes } = this.configFor(remote.host, hasLongPackets, algorithm);
    const native = config.accept(ownId, originalId, originalId === undefined ? this.resets.token(ownId) : undefined);
    const connection = new QuicConnection(this, remote);
    this.algorithms.set(connection, algorithm);
    connection.start(native, remote, originalId !== undefined, fragmentBytes);
    this.routes.add(connection, ownId, header.dcid);
    this.live.add(connection);
    this.housekeeping.schedule();
    this.acceptor.onAccepted(connection, admission);
    this.firstFlights.add(connection);
    return connection;
  }

  private async dial(connection: QuicConnection, target: ConnectTarget): Promise<void> {
    const { address, role } = target;
    try {
      const host = this.socket.literal(address.host) ?? (await this.socket.resolve(address.host));
      if (connection.state === 'closed') return;
      const remote = { host, port: address.port };
      const mayPromote = this.identity.role === 'client' && role === 'worker' && this.allowsPromotion(host);
      const isPromoted =
        mayPromote && target.keepsOrder !== true && this.promotions.add(connection, remote, this.clock.nowMs());
      const ownId = newConnectionId(this.random, isPromoted || this.allowsLongPackets(host, role));
      const algorithm = this.congestionControlFor(host);
      const { config, fragmentBytes } = this.configFor(host, supportsFragments(ownId), algorithm);
      this.algorithms.set(connection, algorithm);
      connection.start(config.connect(serverNameOf(role), ownId), remote, true, fragmentBytes);
      this.routes.add(connection, ownId);
      this.pingConnectionsTo(remote);
    } catch (error) {
      connection.fail(messageOf(error));
    }
  }

  /**
   * A client often redials because a connection is unresponsive. If a NAT has dropped its mapping while the client
   * waits for a reply, the server learns the new address only from a packet on that connection.
   */
  private pingConnectionsTo(remote: SocketAddress): void {
    for (const other of this.live) {
      if (!other.initiator || other.state !== 'open' || !sameAddress(other.remote, remote)) continue;
      other.native?.sendAckEliciting();
      other.requestFlush(false);
    }
  }

  /** Creates an id for an inbound connection from `host`. The peer's role is not known yet, so that peer decides. */
  private readonly newId = (host: string): Buffer => {
    const grantsPromotion = this.identity.role === 'worker' && this.allowsPromotion(host);
    return newConnectionId(this.random, grantsPromotion || this.allowsLongPackets(host, 'director'));
  };

  /**
   * quiche counts its congestion window in packets, so a connection with long packets takes more than its fair share of
   * a bottleneck. That is acceptable in controlled environments (RFC 8085, section 3.6), but not on the internet.
   */
  private allowsLongPackets(host: string, role: NodeRole): boolean {
    const { longPackets } = this;
    if (!this.mayFragmentTo(host)) return false;
    if (longPackets !== 'directors') return longPackets === 'all';
    return this.hasSmallMtu(host) && role === 'director' && this.identity.role === 'director';
  }

  /** Only `auto` includes {@link Promotions}. An explicit `bulk` keeps long packets off the main socket. */
  private allowsPromotion(host: string): boolean {
    const isAuto = this.options.longPackets === 'auto' && this.longPackets === 'bulk';
    return isAuto && this.mayFragmentTo(host) && this.hasSmallMtu(host);
  }

  private mayFragmentTo(host: string): boolean {
    return this.segmentation === 'on' && isPrivateAddress(host);
  }

  private hasSmallMtu(host: string): boolean {
    return datagramBytesFor(host, this.options.datagramBytesMax) < PACKET_BYTES_MAX;
  }

  private configFor(
    host: string,
    hasLongPackets: boolean,
    algorithm: CongestionControl,
  ): { config: NativeConfig; fragmentBytes?: number } {
    const datagramBytes = datagramBytesFor(host, this.options.datagramBytesMax);
    if (!hasLongPackets) return { config: this.tls.configFor(datagramBytes, algorithm) };
    return { config: this.tls.configFor(PACKET_BYTES_MAX, algorithm), fragmentBytes: datagramBytes };
  }

  /**
   * CUBIC takes every loss for congestion, so random loss nearly stops a transfer on a long path. BBR sizes its window
   * for the minimum RTT, so a busy event loop throttles it on a short one, and on the main connections of workers.
   */
  private congestionControlFor(host: string): CongestionControl {
    const { congestionControl } = this.options;
    if (congestionControl !== 'auto') return congestionControl;
    const carriesTransfers = this.isBulk || this.identity.role === 'director';
    return carriesTransfers && this.hasSmallMtu(host) && this.longPaths.has(host) ? 'bbr' : 'cubic';
  }

  private recordPath({ confirmed, usable, remote, rttMs }: QuicConnection): void {
    if (confirmed && usable) this.longPaths.record(remote.host, rttMs, this.clock.nowMs());
  }

  /** quiche fixes the algorithm before the handshake, when the path may be unknown, so a change replaces the connection. */
  private checkCongestionControl(connection: QuicConnection): void {
    this.recordPath(connection);
    const algorithm = this.algorithms.get(connection);
    if (!connection.usable || algorithm === this.congestionControlFor(connection.remote.host)) return;
    // To a director that is slow, all paths look long. Its thousands of clients and workers must not redial then.
    if (algorithm === 'bbr' || this.isBulk || connection.peer?.role === 'director') connection.onWornOut();
  }

  private readonly poll = (connection: QuicConnection): void => {
    try {
      connection.poll();
      this.garbage?.collectIfDue();
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  /** Closes a connection after an exception. An error in a connection must not crash the process. */
  private closeAfterError(connection: QuicConnection | undefined, error: unknown): void {
    this.logger.error({ error: isError(error) ? error.stack : String(error) }, 'a connection failed');
    try {
      connection?.fail(`internal error: ${messageOf(error)}`);
    } catch (again) {
      this.logger.error({ error: messageOf(again) }, 'a connection could not be closed');
    }
  }

  private readonly housekeep = (connection: QuicConnection, nowMs: number): void => {
    try {
      connection.housekeep(nowMs);
      this.promotions.check(connection, nowMs);
      this.checkCongestionControl(connection);
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  protected override onTlsReloaded(): void {
    this.sessions.setOwner(this.tls.sessionOwner);
  }

  protected async shutDown(reason: string): Promise<void> {
    this.foreign.close();
    this.timers.cancel();
    for (const connection of [...this.live]) connection.close(CLOSE_CODES.GOING_AWAY, reason);
    this.runQueue.runIteration();
    const endMs = this.clock.nowMs() + CLOSE_WAIT_MS;
    await pollUntil(this.clock, CLOSE_POLL_MS, () => !this.isBlocked() || this.clock.nowMs() >= endMs);
    for (const connection of this.routes.connections()) connection.abandon();
    await this.addressSockets.close();
    await this.socket.close();
  }
}

/**
 * Long packets save expensive calls into `@matrixai/quic`; the addon does not need them. They are kept from connections
 * with heartbeats, which recover from loss too slowly with them.
 */
function longPacketsOf(given: QuicEndpointOptions, engine: EngineName): QuicEndpoint['longPackets'] {
  const { longPackets } = given.transport;
  if (longPackets !== 'auto') return longPackets;
  if (engine === 'addon') return 'off';
  return given.trafficClass === 'bulk' ? 'all' : 'bulk';
}

/** One byte of flags and the connection id. quiche checks the rest. */
const SHORT_HEADER_BYTES_MIN = 21;
/** Maximum size of a chunk passed to a stream's handler. A chunk full of small calls takes a few milliseconds. */
const RECEIVE_BUFFER_BYTES = 64 * 1024;
const BURST_BYTES_MIN = 64 * 1024;
const BURST_BYTES_MAX = 1024 * 1024;
/** How long `close` waits for the kernel to accept the last datagrams. */
const CLOSE_WAIT_MS = 200;
const CLOSE_POLL_MS = 5;
