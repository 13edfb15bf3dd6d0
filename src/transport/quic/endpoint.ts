import {
  CLOSE_CODES,
  type Clock,
  type Logger,
  messageOf,
  type PeerIdentity,
  pollUntil,
  type SocketAddress,
} from '../../base/index.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import {
  type ConnectTarget,
  type DatagramChannel,
  type DatagramOptions,
  type DatagramReceiver,
  type Endpoint,
  isQuicByte,
} from '../endpoint.js';
import { type EndpointCounters, newEndpointCounters } from '../endpoint-counters.js';
import type { SendSchedulerFactory } from '../send-scheduler.js';
import { PeerCertificates, type PeerTrust } from '../tls/peer-certificate.js';
import type { SessionCache } from '../tls/session-cache.js';
import type { BufferBudget } from './buffer-budget.js';
import { QuicConnection } from './connection/connection.js';
import { LateAcks } from './connection/late-acks.js';
import { ConnectionStarter } from './connection/starter.js';
import type { EndpointParts } from './endpoint-parts.js';
import { EndpointTimers } from './endpoint-timers.js';
import { Housekeeping } from './housekeeping.js';
import type { TransportOptions } from './options.js';
import type { PeerCosts } from './peer-costs.js';
import { Acceptor, type Admission } from './socket/acceptor.js';
import { CONNECTION_ID_BYTES } from './socket/connection-id.js';
import { DatagramBatch } from './socket/datagram-batch.js';
import type { DatagramSocket } from './socket/datagram-socket.js';
import { ForeignDatagrams } from './socket/foreign-datagrams.js';
import { FRAGMENT } from './socket/fragments.js';
import { Inbox } from './socket/inbox.js';
import { type LongHeader, parseLongHeader } from './socket/long-header.js';
import { StatelessResets } from './socket/stateless-resets.js';
import { withoutZone } from './socket/without-zone.js';
import type { TlsContext } from './tls-context.js';
import { TurnQueue } from './turn-queue.js';
import { YoungGarbage } from './young-garbage.js';

/**
 * The {@link Endpoint} of production, which carries client and server connections on one UDP socket.
 * `createQuicEndpoint` makes it.
 *
 * - *Its owner* calls `listen` to accept connections and `datagrams` to share the port, both at any time, and `connect`
 *   for each connection. `setTicketKey` and `reloadTls` renew keys and certificates. `close` comes last and ends
 *   everything.
 * - *Its connections* call `schedule` when they have work for this turn of the event loop, and `waitForSocket` when the
 *   kernel accepts no more datagrams. `accept` gives them a handler after their handshake. At the end they call
 *   `ended`, when the user has been told, and then `forget`, when no datagram for them matters any more.
 */
export class QuicEndpoint implements Endpoint {
  readonly address: SocketAddress;
  /** The bound address without an IPv6 zone, which quiche cannot read. */
  readonly nativeAddress: SocketAddress;
  readonly socket: DatagramSocket;
  readonly batch: DatagramBatch;
  readonly options: TransportOptions;
  readonly sessions: SessionCache;
  readonly scheduler: SendSchedulerFactory;
  readonly buffers: BufferBudget;
  readonly peerCosts: PeerCosts;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly certificates = new PeerCertificates();
  readonly counters: EndpointCounters = newEndpointCounters();
  readonly inbox: Inbox;
  readonly lateAcks: LateAcks;
  readonly garbage: YoungGarbage;
  /**
   * Received stream data is read into this buffer and passed to the handlers. One is enough for all connections,
   * because handlers may not keep the data.
   */
  readonly receiveBuffer = Buffer.allocUnsafeSlow(RECEIVE_BUFFER_BYTES);
  /** How many bytes a connection may send before the receivers get a turn. */
  readonly burstBytes: number;
  private readonly starter: ConnectionStarter;
  private readonly tls: TlsContext;
  private readonly acceptor: Acceptor;
  private readonly resets: StatelessResets;
  private readonly foreign: ForeignDatagrams;
  private readonly turns: TurnQueue;
  private readonly timers: EndpointTimers;
  private readonly housekeeping: Housekeeping<QuicConnection>;
  /**
   * Connections by connection id (20 bytes as latin1). An accepted one has two: its own, and the one that its client
   * chose.
   */
  private readonly routes = new Map<string, QuicConnection>();
  private readonly live = new Set<QuicConnection>();
  private acceptHandler: ((connection: Connection) => ConnectionHandler) | undefined;
  private closing: Promise<void> | undefined;

  constructor(parts: EndpointParts) {
    this.socket = parts.socket;
    this.batch = new DatagramBatch(parts.socket, this.counters);
    this.options = parts.options;
    this.tls = parts.tls;
    this.sessions = parts.sessions;
    this.scheduler = parts.scheduler;
    this.buffers = parts.buffers;
    this.peerCosts = parts.peerCosts;
    this.clock = parts.clock;
    this.logger = parts.logger;
    this.address = parts.socket.address;
    this.nativeAddress = withoutZone(this.address);
    this.burstBytes = Math.min(Math.max(this.socket.buffers.receiveBytes >>> 2, BURST_BYTES_MIN), BURST_BYTES_MAX);
    this.timers = new EndpointTimers(this.clock);
    this.inbox = new Inbox(this.clock, this.deliver);
    const isBlocked = () => this.socket.isBlocked();
    this.turns = new TurnQueue(this.clock, this.runTurn, isBlocked, () => this.inbox.isShortTurn);
    this.garbage = new YoungGarbage(this.options.collectAfterBytes);
    this.lateAcks = new LateAcks(this.clock);
    this.resets = new StatelessResets(this.tls.privateKey, this.socket, this.counters, this.clock);
    this.starter = new ConnectionStarter(parts, this.resets);
    this.acceptor = new Acceptor(parts, this.counters, this.starter.newId);
    this.foreign = new ForeignDatagrams(this.socket, this.counters, this.logger, this.clock);
    this.socket.onDatagram(this.onDatagram, (error) => this.logger.warn({ error: error.message }, 'UDP socket error'));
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

  /** What the certificates of peers are checked against. */
  get trust(): PeerTrust {
    return this.tls.trust;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.acceptHandler = accept;
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const connection = new QuicConnection(this, target.address, target);
    connection.handler = handler;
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
    if (key.length !== TICKET_KEY_BYTES) throw new RangeError(`a ticket key has 48 bytes, not ${key.length}`);
    this.tls.setTicketKey(Uint8Array.from(key));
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
   * Reads the certificate files again and uses them for new connections. Connections whose peer is now on the deny list
   * are closed. If the files cannot be used, the error is logged and the old ones stay in use.
   *
   * @returns whether anything has changed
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

  /** Calls `runTurn` of the connection once, at the end of this turn of the event loop. */
  schedule(connection: QuicConnection): void {
    this.turns.add(connection);
  }

  /** Calls `runTurn` of the connection when the kernel's send buffer has room again. */
  waitForSocket(connection: QuicConnection): void {
    this.turns.addBlocked(connection);
  }

  /** Returns the handler of an accepted connection, or `undefined` if the node does not listen. */
  accept(connection: Connection): ConnectionHandler | undefined {
    return this.acceptHandler?.(connection);
  }

  /** Closes all connections of a peer whose datagrams cost too much, and refuses its certificate for a minute. */
  refusePeer({ peer }: QuicConnection): void {
    if (peer === undefined || this.peerCosts.isRefused(peer.fingerprint)) return;
    this.peerCosts.refuse(peer.fingerprint);
    this.logger.warn(
      { peer: peer.id, peerRole: peer.role },
      'the datagrams of a peer cost too much; it is refused for a minute',
    );
    this.checkCertificates();
  }

  /** The connection has ended for its user. */
  ended(connection: QuicConnection): void {
    this.live.delete(connection);
    this.acceptor.onHandshakeEnd(connection);
  }

  /** Later datagrams for the connection are dropped. */
  forget(connection: QuicConnection): void {
    for (const route of connection.routes) this.routes.delete(route);
  }

  private readonly onDatagram = (datagram: Buffer, host: string, port: number, isLast: boolean): boolean => {
    const { counters } = this;
    counters.datagramsReceived += 1;
    counters.bytesReceived += datagram.length;
    if (!isLast) counters.datagramsJoined += 1;
    if (datagram.length > 0 && !isQuicByte(datagram[0] as number)) {
      this.foreign.receive(datagram, host, port);
      return true;
    }
    try {
      const connection = this.find(datagram, host, port);
      if (connection === undefined) return false;
      const { remote } = connection;
      if (remote.port !== port || remote.host !== host) counters.droppedAddressMismatch += 1;
      else if (this.inbox.add(connection, datagram, isLast)) return true;
      else counters.droppedOverBudget += 1;
    } catch (error) {
      this.closeAfterError(undefined, error);
    }
    return false;
  };

  private readonly deliver = (connection: QuicConnection, datagram: Buffer, isLast: boolean): void => {
    try {
      if (datagram[0] !== FRAGMENT) connection.receive(datagram, isLast);
      else if (connection.confirmed && connection.usable) connection.reassembly?.add(datagram, isLast);
      if (connection.confirmed) this.acceptor.onHandshakeEnd(connection);
      else if (connection.state === 'closed') this.acceptor.onGarbage(connection.remote.host);
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  /** Finds the connection of a datagram. The first packet of a client may create it. */
  private find(datagram: Buffer, host: string, port: number): QuicConnection | undefined {
    const { counters } = this;
    if (((datagram[0] ?? 0) & 0x80) !== 0) return this.findByLongHeader(datagram, host, port);
    if (datagram.length < SHORT_HEADER_BYTES_MIN) {
      counters.droppedMalformed += 1;
      return undefined;
    }
    const connection = this.routes.get(datagram.toString('latin1', 1, 1 + CONNECTION_ID_BYTES));
    if (connection !== undefined) return connection;
    counters.droppedUnknownConnection += 1;
    this.resets.receive(datagram, host, port, this.live, this.isServing);
    return undefined;
  }

  private findByLongHeader(datagram: Buffer, host: string, port: number): QuicConnection | undefined {
    const header = parseLongHeader(datagram);
    if (header === undefined) {
      this.counters.droppedMalformed += 1;
      return undefined;
    }
    const known = this.routes.get(header.dcid.toString('latin1'));
    if (known !== undefined) return known;
    if (!this.isServing) {
      if (header.type === 'initial') this.counters.connectionsRefused += 1;
      else this.counters.droppedUnknownConnection += 1;
      return undefined;
    }
    const admission = this.acceptor.admit(datagram, header, host, port, this.live.size);
    return admission === undefined ? undefined : this.createAccepted(admission, header, { host, port });
  }

  private createAccepted(admission: Admission, header: LongHeader, remote: SocketAddress): QuicConnection {
    const connection = new QuicConnection(this, remote, undefined);
    try {
      this.route(connection, this.starter.accept(connection, admission, header.scid));
    } catch (error) {
      connection.buffers.close();
      throw error;
    }
    this.route(connection, header.dcid);
    this.live.add(connection);
    this.housekeeping.schedule();
    this.acceptor.onHandshakeStart(connection, admission);
    return connection;
  }

  private async dial(connection: QuicConnection, target: ConnectTarget): Promise<void> {
    try {
      const { host: name } = target.address;
      const host = this.socket.literal(name) ?? (await this.socket.resolve(name));
      if (connection.state !== 'closed') this.route(connection, this.starter.connect(connection, target, host));
    } catch (error) {
      connection.fail(messageOf(error));
    }
  }

  private route(connection: QuicConnection, connectionId: Buffer): void {
    const id = connectionId.toString('latin1');
    connection.routes.push(id);
    this.routes.set(id, connection);
  }

  private readonly runTurn = (connection: QuicConnection): void => {
    try {
      connection.runTurn();
      this.garbage.collectIfDue();
    } catch (error) {
      this.closeAfterError(connection, error);
    }
  };

  /** Ends a connection whose code has thrown. No error in a connection may end the process. */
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
    await pollUntil(this.clock, CLOSE_POLL_MS, () => !this.socket.isBlocked() || this.clock.nowMs() >= endMs);
    for (const connection of new Set(this.routes.values())) connection.abandon();
    await this.socket.close();
  }
}

export const TICKET_KEY_BYTES = 48;
/** One byte of flags and the connection id. quiche checks the rest. */
const SHORT_HEADER_BYTES_MIN = 21;
/** The most that a stream's handler gets at once. If it is full of small calls, they take a few milliseconds. */
const RECEIVE_BUFFER_BYTES = 64 * 1024;
const BURST_BYTES_MIN = 64 * 1024;
const BURST_BYTES_MAX = 1024 * 1024;
/** How long `close` waits until the kernel has accepted the last datagrams. */
const CLOSE_WAIT_MS = 200;
const CLOSE_POLL_MS = 5;
