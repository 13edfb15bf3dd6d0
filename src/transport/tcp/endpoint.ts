import type { ServerHttp2Stream } from 'node:http2';
import {
  CLOSE_CODES,
  type Clock,
  type Logger,
  type LoopBudget,
  loopBudget,
  type PeerIdentity,
  pollUntil,
  type Random,
  type SocketAddress,
} from '../../base/index.js';
import { closedHere } from '../close-reasons.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import type { ConnectTarget, DatagramChannel, NodeEndpoint } from '../endpoint.js';
import { type EndpointCounters, newEndpointCounters } from '../endpoint-counters.js';
import { EndpointTimers, Housekeeping } from '../housekeeping.js';
import type { SessionStore } from '../session-store.js';
import { firstTicketKey } from '../tls/credentials.js';
import type { TlsOptions } from '../tls/key-material.js';
import { createMemorySessionStore } from '../tls/memory-session-store.js';
import type { PeerTrust } from '../tls/peer-certificate.js';
import { type Accept, type ConnectionHost, TcpConnection } from './connection.js';
import type { Buffers, TcpOptions } from './context.js';
import type { Link } from './link.js';
import { bind, Listener, type ListenerHost } from './listener.js';
import { TcpTls } from './tls-context.js';
import { type Greeting, greetingHeaders } from './wire.js';

/** The members mean the same as those of `QuicEndpointOptions`. */
export interface TcpEndpointOptions {
  readonly listen: SocketAddress;
  /** If false, no port is bound, and the endpoint's address is `listen` as given. Default true. */
  readonly accepts?: boolean | undefined;
  readonly tls: TlsOptions;
  readonly transport: TcpOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly buffers: Buffers;
  readonly trafficClass?: 'data' | 'bulk' | undefined;
  readonly sessions?: SessionStore | undefined;
  readonly ticketKey?: Uint8Array | undefined;
}

/**
 * Creates an endpoint for TLS over TCP.
 *
 * @throws FlotillaError `CERT_MISSING`, `CERT_INVALID`, `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`, `OPTION_INVALID`
 */
export async function createTcpEndpoint(options: TcpEndpointOptions): Promise<TcpEndpoint> {
  const { clock, logger, listen, sessions = createMemorySessionStore() } = options;
  const ticketKey = firstTicketKey(options.ticketKey, options.random);
  const tls = await TcpTls.load(options.tls, { clock, logger, sessions, ticketKey });
  return new TcpEndpoint(options, tls, options.accepts === false ? listen : await bind(tls.server, listen));
}

/**
 * The endpoint for hosts and networks without QUIC, created by `createTcpEndpoint`. It supports neither 0-RTT data nor
 * datagrams.
 */
export class TcpEndpoint implements NodeEndpoint, ConnectionHost, ListenerHost {
  readonly address: SocketAddress;
  readonly options: TcpOptions;
  readonly tls: TcpTls;
  readonly buffers: Buffers;
  readonly counters: EndpointCounters = newEndpointCounters();
  readonly clock: Clock;
  readonly budget: LoopBudget;
  readonly logger: Logger;
  private readonly random: Random;
  private readonly listener: Listener;
  private readonly timers: EndpointTimers;
  private readonly housekeeping: Housekeeping<TcpConnection | Listener>;
  private readonly live = new Set<TcpConnection>();
  /** What needs housekeeping: the connections, and the listener while it has pending handshakes. */
  private readonly kept = new Set<TcpConnection | Listener>();
  private readonly byToken = new Map<string, TcpConnection>();
  /** The links of ended connections, until their sockets are closed. */
  private readonly lingering = new Set<Link>();
  private acceptHandler: Accept | undefined;
  private closing: Promise<void> | undefined;

  constructor(given: TcpEndpointOptions, tls: TcpTls, address: SocketAddress) {
    this.address = address;
    this.options = given.transport;
    this.tls = tls;
    this.buffers = given.buffers;
    this.clock = given.clock;
    this.budget = loopBudget(given.clock, given.trafficClass ?? 'data');
    this.logger = given.logger;
    this.random = given.random;
    this.listener = new Listener(this, this);
    this.timers = new EndpointTimers(this.clock);
    const { idleTimeoutMs, keepAliveMs, handshakeTimeoutMs, certificateCheckMs } = this.options;
    const shortestMs = Math.min(idleTimeoutMs, keepAliveMs || idleTimeoutMs, handshakeTimeoutMs);
    const intervalMs = Math.max(10, Math.min(1_000, shortestMs / 4));
    this.housekeeping = new Housekeeping(this.clock, this.timers, intervalMs, this.kept, this.housekeep);
    this.timers.every(certificateCheckMs, () => this.checkCertificates());
    if (tls.reloadIntervalMs > 0) this.timers.every(tls.reloadIntervalMs, () => void this.reloadTls());
  }

  /** The identity in this node's certificate. */
  get identity(): PeerIdentity {
    return this.tls.identity;
  }

  /** What peer certificates are verified against. */
  get trust(): PeerTrust {
    return this.tls.trust;
  }

  get isServing(): boolean {
    return this.acceptHandler !== undefined && this.closing === undefined;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.acceptHandler = accept;
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const connection = this.register(new TcpConnection(this, target.address, target, handler));
    if (this.closing !== undefined) connection.close(CLOSE_CODES.NONE, 'the endpoint is closed');
    else if (this.live.size > this.options.connectionsMax) {
      connection.refuse(closedHere('transport', CLOSE_CODES.INTERNAL, this.limitMessage, false));
    } else connection.dial('control');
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

  connections(): IterableIterator<Connection> {
    return this.live.values();
  }

  /** TCP has no datagrams: none are received, and outgoing ones are dropped and counted. */
  datagrams(): DatagramChannel {
    return {
      send: () => {
        this.counters.foreignDropped += 1;
      },
    };
  }

  /**
   * Reloads the certificate files for new connections, and closes connections whose peer is now on the deny list. If
   * the files are unusable, the error is logged and the old ones stay in use.
   *
   * @returns whether anything changed
   */
  async reloadTls(): Promise<boolean> {
    const hasChanged = await this.tls.reload();
    this.checkCertificates();
    return hasChanged;
  }

  close(reason = 'the node is shutting down'): Promise<void> {
    this.closing ??= this.shutDown(reason);
    return this.closing;
  }

  onHandshake(): void {
    this.kept.add(this.listener);
    this.housekeeping.schedule();
  }

  onGreeted(link: Link, notices: ServerHttp2Stream, peer: PeerIdentity, greeting: Greeting): void {
    const { acceptHandler, options, counters } = this;
    const joined = greeting.token === undefined ? undefined : this.byToken.get(greeting.token);
    const refuse = (code: number, message: string): void => {
      counters.connectionsRefused += 1;
      link.close(closedHere('local', code, message, false));
    };
    if (acceptHandler === undefined || !this.isServing) {
      refuse(CLOSE_CODES.GOING_AWAY, 'this node does not accept connections');
    } else if (greeting.token !== undefined && joined?.admits(peer) !== true) {
      refuse(CLOSE_CODES.GOING_AWAY, 'this node does not have the connection that the link belongs to');
    } else if (joined === undefined && this.live.size >= options.connectionsMax) {
      counters.droppedOverLimit += 1;
      refuse(CLOSE_CODES.EXCESSIVE_LOAD, this.limitMessage);
    } else {
      const token = greeting.token ?? Buffer.from(this.random.bytes(TOKEN_BYTES)).toString('hex');
      notices.respond({ ':status': 200, ...greetingHeaders({ ...options, token, port: 0, intermediates: [] }) });
      if (joined !== undefined) {
        joined.add(link, notices, peer, greeting);
        return;
      }
      const { remoteAddress = '', remotePort = 0 } = link.socket;
      const connection = this.register(
        new TcpConnection(this, { host: remoteAddress, port: greeting.port || remotePort }),
      );
      connection.token = token;
      this.byToken.set(token, connection);
      connection.accept(link, notices, peer, greeting, acceptHandler);
    }
  }

  ended(connection: TcpConnection, links: readonly Link[]): void {
    this.live.delete(connection);
    this.kept.delete(connection);
    if (!connection.initiator) this.byToken.delete(connection.token ?? '');
    for (const link of links) {
      this.lingering.add(link);
      void link.gone.then(() => this.lingering.delete(link));
    }
  }

  private get limitMessage(): string {
    return `the limit transport.connectionsMax (${this.options.connectionsMax}) is reached`;
  }

  private register(connection: TcpConnection): TcpConnection {
    this.live.add(connection);
    this.kept.add(connection);
    this.housekeeping.schedule();
    return connection;
  }

  private readonly housekeep = (kept: TcpConnection | Listener, nowMs: number): void => {
    if (kept instanceof TcpConnection) kept.housekeep(nowMs);
    else if (kept.endHandshakes(nowMs - this.options.handshakeTimeoutMs) === 0) this.kept.delete(kept);
  };

  private checkCertificates(): void {
    const wallMs = this.clock.wallMs();
    for (const connection of this.live) connection.recheckPeer(this.trust.denied, wallMs);
  }

  private async shutDown(reason: string): Promise<void> {
    this.timers.cancel();
    // The port is free when this returns. The callback would wait for the accepted sockets.
    if (this.tls.server.listening) this.tls.server.close();
    this.listener.endHandshakes(Number.POSITIVE_INFINITY);
    for (const connection of [...this.live]) connection.close(CLOSE_CODES.GOING_AWAY, reason);
    const endMs = this.clock.nowMs() + CLOSE_WAIT_MS;
    const isOver = (): boolean =>
      this.clock.nowMs() >= endMs && [...this.lingering].every(({ socket }) => !socket.writable);
    await pollUntil(this.clock, CLOSE_POLL_MS, () => this.lingering.size === 0 || isOver());
    for (const { socket } of this.lingering) socket.destroy();
  }
}

const TOKEN_BYTES = 16;
/** How long `close` waits for the peers to close their sides. */
const CLOSE_WAIT_MS = 200;
const CLOSE_POLL_MS = 2;
