import {
  CLOSE_CODES,
  type Clock,
  isPrivateAddress,
  type Logger,
  type LoopBudget,
  loopBudget,
  messageOf,
  type NodeRole,
  type PeerIdentity,
  pollUntil,
  type Random,
  type SocketAddress,
  sameAddress,
  serverNameOf,
} from '../../base/index.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import {
  type ConnectTarget,
  type DatagramChannel,
  type DatagramOptions,
  type DatagramReceiver,
  isQuicByte,
  type NodeEndpoint,
} from '../endpoint.js';
import { type EndpointCounters, newEndpointCounters } from '../endpoint-counters.js';
import { EndpointTimers, Housekeeping } from '../housekeeping.js';
import type { SendSchedulerFactory } from '../send-scheduler.js';
import type { SessionStore } from '../session-store.js';
import { firstTicketKey } from '../tls/credentials.js';
import type { TlsOptions } from '../tls/key-material.js';
import { createMemorySessionStore } from '../tls/memory-session-store.js';
import { PeerCertificates, type PeerTrust } from '../tls/peer-certificate.js';
import { SessionCache } from '../tls/session-cache.js';
import type { BufferBudget } from './buffer-budget.js';
import { LateAcks } from './connection/ack-delay.js';
import { type ConnectionHost, QuicConnection } from './connection/connection.js';
import { loadEngine } from './engines.js';
import type { Engine, EngineName, NativeConfig } from './native.js';
import type { TransportOptions } from './options.js';
import { PeerCosts } from './peer-costs.js';
import { Acceptor, type Admission, type Arrival } from './socket/acceptor.js';
import { AddressSockets } from './socket/address-sockets.js';
import { CONNECTION_ID_BYTES, newConnectionId, takesFragments } from './socket/connection-id.js';
import { DatagramBatch, DatagramSocket, type Outlet, type SocketBuffers } from './socket/datagram-socket.js';
import { ForeignDatagrams } from './socket/foreign-datagrams.js';
import { FRAGMENT, PACKET_BYTES_MAX } from './socket/fragments.js';
import { Inbox } from './socket/inbox.js';
import { type LongHeader, parseLongHeader } from './socket/long-header.js';
import { StatelessResets } from './socket/stateless-resets.js';
import { datagramBytesFor, TlsContext } from './tls-context.js';
import { TurnQueue } from './turn-queue.js';
import { YoungGarbage } from './young-garbage.js';

export interface QuicEndpointOptions {
  /** The address to bind. Port 0 picks a free one. `0.0.0.0` binds all IPv4 interfaces, `::` IPv6 as well. */
  readonly listen: SocketAddress;
  readonly tls: TlsOptions;
  readonly transport: TransportOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Creates the send scheduler for each connection (`ClassScheduler`). */
  readonly scheduler: SendSchedulerFactory;
  /** Limits the memory that connections use for buffers. All sockets of a node share one. */
  readonly buffers: BufferBudget;
  /** Detects peers whose datagrams cost too much CPU time. All sockets of a node share one. Default: a new one. */
  readonly peerCosts?: PeerCosts | undefined;
  /** The class whose share of the event loop the socket uses. Default: `data`. */
  readonly trafficClass?: 'data' | 'bulk' | undefined;
  /** Stores TLS sessions for resumption. Default: in memory, until the endpoint is closed. */
  readonly sessions?: SessionStore | undefined;
  /**
   * The 48-byte key that encrypts session tickets. Nodes with the same key resume each other's sessions. Default:
   * random.
   */
  readonly ticketKey?: Uint8Array | undefined;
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
 * Its connections see it only as a {@link ConnectionHost}.
 */
export class QuicEndpoint implements NodeEndpoint, ConnectionHost {
  readonly engine: EngineName;
  readonly backdatesPackets: boolean;
  /** The `longPackets` option, with `auto` resolved. */
  readonly longPackets: Exclude<TransportOptions['longPackets'], 'auto'>;
  readonly address: SocketAddress;
  readonly socket: DatagramSocket;
  readonly batch: DatagramBatch;
  readonly options: TransportOptions;
  readonly sessions: SessionCache;
  readonly scheduler: SendSchedulerFactory;
  readonly buffers: BufferBudget;
  readonly peerCosts: PeerCosts;
  readonly clock: Clock;
  readonly random: Random;
  readonly budget: LoopBudget;
  readonly logger: Logger;
  readonly certificates = new PeerCertificates();
  readonly counters: EndpointCounters = newEndpointCounters();
  readonly inbox: Inbox<QuicConnection>;
  readonly lateAcks: LateAcks;
  readonly garbage: YoungGarbage | undefined;
  readonly receiveBuffer = Buffer.allocUnsafeSlow(RECEIVE_BUFFER_BYTES);
  readonly burstBytes: number;
  private readonly tls: TlsContext;
  private readonly addressSockets: AddressSockets;
  private readonly acceptor: Acceptor;
  private readonly resets: StatelessResets;
  private readonly foreign: ForeignDatagrams;
  private readonly turns: TurnQueue<QuicConnection>;
  private readonly timers: EndpointTimers;
  private readonly housekeeping: Housekeeping<QuicConnection>;
  /**
   * Connections by connection id (20 bytes as latin1). An accepted one has two: its own, and the one its client chose.
   */
  private readonly routes = new Map<string, QuicConnection>();
  private readonly idsOf = new Map<QuicConnection, readonly string[]>();
  private readonly live = new Set<QuicConnection>();
  private acceptHandler: ((connection: Connection) => ConnectionHandler) | undefined;
  private closing: Promise<void> | undefined;

  constructor(given: QuicEndpointOptions, engine: Engine, tls: TlsContext, socket: DatagramSocket) {
    this.engine = engine.name;
    this.backdatesPackets = engine.backdatesPackets;
    this.tls = tls;
    this.socket = socket;
    this.address = socket.address;
    this.options = given.transport;
    this.longPackets = longPacketsOf(given, this.engine);
    this.scheduler = given.scheduler;
    this.buffers = given.buffers;
    this.clock = given.clock;
    this.budget = loopBudget(given.clock, given.trafficClass ?? 'data');
    this.random = given.random;
    this.logger = given.logger;
    this.sessions = new SessionCache(given.sessions ?? createMemorySessionStore(), tls.sessionOwner);
    this.peerCosts = given.peerCosts ?? new PeerCosts(given.clock);
    this.batch = new DatagramBatch(socket, this.counters);
    this.burstBytes = Math.min(Math.max(this.socket.buffers.receiveBytes >>> 2, BURST_BYTES_MIN), BURST_BYTES_MAX);
    this.timers = new EndpointTimers(this.clock);
    this.inbox = new Inbox(this.clock, this.budget, this.deliver);
    this.addressSockets = new AddressSockets(socket, this, (added) =>
      this.receiveAt({ socket: added, batch: new DatagramBatch(added, this.counters) }),
    );
    this.turns = new TurnQueue(this.clock, this.budget, this.runTurn, this.isBlocked, () => this.inbox.isShortTurn);
    const { collectAfterBytes } = this.options;
    this.garbage = collectAfterBytes > 0 ? new YoungGarbage(collectAfterBytes) : undefined;
    this.lateAcks = new LateAcks(this.clock);
    this.resets = new StatelessResets(this.tls.privateKey, this.address, this.counters, this.clock);
    const { options, counters, random, clock } = this;
    this.acceptor = new Acceptor({ engine, options, counters, random, clock }, this.newId);
    this.foreign = new ForeignDatagrams(this.socket, this.counters, this.logger, this.clock);
    this.receiveAt(this);
    const { idleTimeoutMs, keepAliveMs, handshakeTimeoutMs } = this.options;
    const shortestMs = Math.min(idleTimeoutMs, keepAliveMs === 0 ? idleTimeoutMs : keepAliveMs, handshakeTimeoutMs);
    const intervalMs = Math.max(10, Math.min(1_000, shortestMs / 4));
    this.housekeeping = new Housekeeping(this.clock, this.timers, intervalMs, this.live, this.housekeep);
    this.timers.every(this.options.certificateCheckMs, () => this.checkCertificates());
    if (this.tls.reloadIntervalMs > 0) this.timers.every(this.tls.reloadIntervalMs, () => void this.reloadTls());
  }

  /** The identity in this node's certificate. */
  get identity(): PeerIdentity {
    return this.tls.identity;
  }

  private get isServing(): boolean {
    return this.acceptHandler !== undefined && this.closing === undefined;
  }

  get segmentation(): string {
    return this.socket.segmentation;
  }

  /** The socket buffer sizes that the kernel granted. */
  get socketBuffers(): SocketBuffers {
    return this.socket.buffers;
  }

  /** What peer certificates are verified against. */
  get trust(): PeerTrust {
    return this.tls.trust;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.acceptHandler = accept;
    this.addressSockets.update();
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const connection = new QuicConnection(this, target.address, target, handler);
    this.live.add(connection);
    this.housekeeping.schedule();
    if (this.closing !== undefined) connection.close(CLOSE_CODES.NONE, 'the endpoint is closed');
    else if (this.live.size > this.options.connectionsMax) {
      connection.fail(`the limit transport.connectionsMax (${this.options.connectionsMax}) is reached`);
    } else void this.dial(connection, target);
    return connection;
  }

  /** @throws RangeError unless the key has 48 bytes */
  setTicketKey(key: Uint8Array): void {
    this.tls.setTicketKey(key);
  }

  denyCertificates(fingerprints: readonly string[]): void {
    this.tls.denyAlso(fingerprints);
    this.checkCertificates();
  }

  *connections(): IterableIterator<Connection> {
    for (const connection of this.live) if (connection.isListed) yield connection;
  }

  datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel {
    this.socket.joined.foreignPrefixBytes = options.prefixBytes ?? 0;
    return this.foreign.open(receive, options);
  }

  /**
   * Reloads the certificate files for new connections, and closes connections whose peer is now on the deny list. If
   * the files are unusable, the error is logged and the old ones stay in use.
   *
   * @returns whether anything changed
   */
  async reloadTls(): Promise<boolean> {
    const hasChanged = await this.tls.reload();
    this.sessions.setOwner(this.tls.sessionOwner);
    this.checkCertificates();
    return hasChanged;
  }

  close(reason = 'the node is shutting down'): Promise<void> {
    this.closing ??= this.shutDown(reason);
    return this.closing;
  }

  schedule(connection: QuicConnection): void {
    this.turns.add(connection);
  }

  waitForSocket(connection: QuicConnection): void {
    this.turns.addBlocked(connection);
  }

  accept(connection: Connection): ConnectionHandler | undefined {
    return this.acceptHandler?.(connection);
  }

  refusePeer({ peer }: QuicConnection): void {
    if (peer === undefined || this.peerCosts.isRefused(peer.fingerprint)) return;
    this.peerCosts.refuse(peer.fingerprint);
    this.logger.warn(
      { peer: peer.id, peerRole: peer.role },
      'packets from a peer use too much CPU time; it is blocked for a minute',
    );
    this.checkCertificates();
  }

  ended(connection: QuicConnection): void {
    this.live.delete(connection);
    this.acceptor.onHandshakeEnd(connection);
  }

  forget(connection: QuicConnection): void {
    for (const id of this.idsOf.get(connection) ?? []) this.routes.delete(id);
    this.idsOf.delete(connection);
  }

  private readonly isBlocked = (): boolean => this.socket.isBlocked() || this.addressSockets.isBlocked();

  private receiveAt(outlet: Outlet): void {
    outlet.socket.onDatagram(
      this.budget,
      (datagrams, host, port, isLast, segmentBytes) =>
        this.onDatagrams(outlet, datagrams, host, port, isLast, segmentBytes),
      (error) => this.logger.warn({ error: error.message }, 'UDP socket error'),
    );
  }

  /** The first datagram determines where all of them are routed. */
  private onDatagrams(
    outlet: Outlet,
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
    if (datagram.length > 0 && !isQuicByte(datagram[0] as number)) {
      this.foreign.receive(datagram, { host, port, socket: outlet.socket });
      return true;
    }
    try {
      const connection = this.find(outlet, datagram, host, port);
      if (connection === undefined) return false;
      if (!connection.path.accepts(datagrams.length, host, port, outlet, connection.confirmed)) {
        this.deliverFrom(connection, datagram, { host, port });
        return false;
      }
      if (this.inbox.add(connection, datagrams, isLast, segmentBytes)) return true;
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
      if (hasShortHeader && native !== undefined && confirmed && usable && path.mayMove(native))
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
      if (datagram[0] !== FRAGMENT) connection.receive(datagram, isLast, segmentBytes);
      else connection.receiveFragments(datagram, isLast);
      if (connection.confirmed) this.acceptor.onHandshakeEnd(connection);
      else if (connection.state === 'closed') this.acceptor.onGarbage(connection.remote.host);
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  /** Finds a datagram's connection. A client's first packet may create it. */
  private find({ socket }: Outlet, datagram: Buffer, host: string, port: number): QuicConnection | undefined {
    const { counters } = this;
    if (((datagram[0] ?? 0) & 0x80) !== 0) return this.findByLongHeader(datagram, { host, port, socket });
    if (datagram.length < SHORT_HEADER_BYTES_MIN) {
      counters.droppedMalformed += 1;
      return undefined;
    }
    const connection = this.routes.get(datagram.toString('latin1', 1, 1 + CONNECTION_ID_BYTES));
    if (connection !== undefined) return connection;
    counters.droppedUnknownConnection += 1;
    this.resets.receive(datagram, host, port, this.live, this.isServing ? socket : undefined);
    return undefined;
  }

  private findByLongHeader(datagram: Buffer, from: Arrival): QuicConnection | undefined {
    const header = parseLongHeader(datagram);
    if (header === undefined) {
      this.counters.droppedMalformed += 1;
      return undefined;
    }
    if (from.socket === this.socket && this.isServing) this.addressSockets.update();
    const known = this.routes.get(header.dcid.toString('latin1'));
    if (known !== undefined) return known;
    if (!this.isServing) {
      if (header.type === 'initial') this.counters.connectionsRefused += 1;
      else this.counters.droppedUnknownConnection += 1;
      return undefined;
    }
    const admission = this.acceptor.admit(datagram, header, from, this.live.size);
    return admission === undefined
      ? undefined
      : this.createAccepted(admission, header, { host: from.host, port: from.port });
  }

  private createAccepted(admission: Admission, header: LongHeader, remote: SocketAddress): QuicConnection {
    const { originalId, assignedId } = admission;
    const ownId = assignedId ?? this.newId(remote.host);
    const { config, fragmentBytes } = this.configFor(remote.host, takesFragments(ownId) && takesFragments(header.scid));
    const native = config.accept(ownId, originalId, originalId === undefined ? this.resets.token(ownId) : undefined);
    const connection = new QuicConnection(this, remote);
    connection.start(native, remote, originalId !== undefined, fragmentBytes);
    this.route(connection, [ownId, header.dcid]);
    this.live.add(connection);
    this.housekeeping.schedule();
    this.acceptor.onHandshakeStart(connection, admission);
    return connection;
  }

  private async dial(connection: QuicConnection, { address, role }: ConnectTarget): Promise<void> {
    try {
      const host = this.socket.literal(address.host) ?? (await this.socket.resolve(address.host));
      if (connection.state === 'closed') return;
      const remote = { host, port: address.port };
      const ownId = this.newId(host, role);
      const { config, fragmentBytes } = this.configFor(host, takesFragments(ownId));
      connection.start(config.connect(serverNameOf(role), ownId), remote, true, fragmentBytes);
      this.route(connection, [ownId]);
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

  /** Creates an id for a connection with `host`. An inbound peer's role is not known yet, so that peer decides. */
  private readonly newId = (host: string, role: NodeRole = 'director'): Buffer =>
    newConnectionId(this.random, this.wantsLongPackets(host, role));

  /**
   * quiche counts its congestion window in packets, so a connection with long packets takes more than its fair share of
   * a bottleneck. That is acceptable in controlled environments (RFC 8085, section 3.6), but not on the internet.
   */
  private wantsLongPackets(host: string, role: NodeRole): boolean {
    const { longPackets } = this;
    const { datagramBytesMax } = this.options;
    if (this.segmentation !== 'on' || !isPrivateAddress(host)) return false;
    if (longPackets !== 'directors') return longPackets === 'all';
    const isNarrow = datagramBytesFor(host, datagramBytesMax) < PACKET_BYTES_MAX;
    return isNarrow && role === 'director' && this.identity.role === 'director';
  }

  private configFor(host: string, hasLongPackets: boolean): { config: NativeConfig; fragmentBytes?: number } {
    const datagramBytes = datagramBytesFor(host, this.options.datagramBytesMax);
    if (!hasLongPackets) return { config: this.tls.configFor(datagramBytes) };
    return { config: this.tls.configFor(PACKET_BYTES_MAX), fragmentBytes: datagramBytes };
  }

  private route(connection: QuicConnection, connectionIds: readonly Buffer[]): void {
    const ids = connectionIds.map((id) => id.toString('latin1'));
    this.idsOf.set(connection, ids);
    for (const id of ids) this.routes.set(id, connection);
  }

  private readonly runTurn = (connection: QuicConnection): void => {
    try {
      connection.runTurn();
      this.garbage?.collectIfDue();
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  /** Closes a connection after an exception. An error in a connection must not crash the process. */
  private closeAfterError(connection: QuicConnection | undefined, error: unknown): void {
    this.logger.error({ error: error instanceof Error ? error.stack : String(error) }, 'a connection failed');
    try {
      connection?.fail(`internal error: ${messageOf(error)}`);
    } catch (again) {
      this.logger.error({ error: messageOf(again) }, 'a connection could not be closed');
    }
  }

  private readonly housekeep = (connection: QuicConnection, nowMs: number): void => {
    try {
      connection.housekeep(nowMs);
      if (
        connection.initiator &&
        connection.native !== undefined &&
        !connection.confirmed &&
        connection.state !== 'closed'
      ) {
        connection.path.probeSilence(nowMs);
      }
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  private checkCertificates(): void {
    const now = this.clock.wallMs();
    for (const connection of this.live) connection.recheckPeer(this.trust.denied, now);
  }

  private async shutDown(reason: string): Promise<void> {
    this.foreign.close();
    this.timers.cancel();
    for (const connection of [...this.live]) connection.close(CLOSE_CODES.GOING_AWAY, reason);
    this.turns.runTurn();
    const endMs = this.clock.nowMs() + CLOSE_WAIT_MS;
    await pollUntil(this.clock, CLOSE_POLL_MS, () => !this.isBlocked() || this.clock.nowMs() >= endMs);
    for (const connection of this.idsOf.keys()) connection.abandon();
    await this.addressSockets.close();
    await this.socket.close();
  }
}

/** Long packets save expensive calls into `@matrixai/quic`. The addon does not need them. */
function longPacketsOf(given: QuicEndpointOptions, engine: EngineName): QuicEndpoint['longPackets'] {
  const { longPackets } = given.transport;
  if (longPackets !== 'auto') return longPackets;
  if (engine === 'addon') return 'off';
  return given.trafficClass === 'bulk' ? 'all' : 'directors';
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
