import type { ServerHttp2Stream } from 'node:http2';
import { createServer, type Server } from 'node:net';
import {
  CLOSE_CODES,
  connectionLimitMessage,
  type PeerIdentity,
  pollUntil,
  Quota,
  type SocketAddress,
} from '../../base/index.js';
import { closedLocally } from '../close-reasons.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import type { ConnectTarget, DatagramChannel, NodeEndpoint } from '../endpoint.js';
import { handshakeQueue } from '../handshake-queue.js';
import { Housekeeping, housekeepingIntervalMs } from '../housekeeping.js';
import { firstTicketKey } from '../tls/credentials.js';
import { createMemorySessionStore } from '../tls/memory-session-store.js';
import { TlsEndpoint, type TlsEndpointOptions } from '../tls/tls-endpoint.js';
import { TcpConnection, type TcpConnectionHost } from './connection.js';
import type { TcpOptions } from './context.js';
import type { TcpLink } from './link.js';
import { bind, type ListenerHost, TcpListener } from './listener.js';
import { TcpTls } from './tls-context.js';
import { type Greeting, greetingHeaders } from './wire.js';

export interface TcpEndpointOptions extends TlsEndpointOptions {
  /** If false, no port is bound, and the endpoint's address is `listen` as given. Default true. */
  readonly accepts?: boolean | undefined;
  readonly transport: TcpOptions;
  /** How many file descriptors the process may have. Default: no limit. */
  readonly openFilesMax?: number | undefined;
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
  const port = createServer({ noDelay: true });
  return new TcpEndpoint(options, tls, port, options.accepts === false ? listen : await bind(port, listen));
}

/**
 * The endpoint for hosts and networks without QUIC, created by `createTcpEndpoint`. It supports neither 0-RTT data nor
 * datagrams.
 */
export class TcpEndpoint
  extends TlsEndpoint<TcpTls, TcpConnection>
  implements NodeEndpoint, TcpConnectionHost, ListenerHost
{
  readonly address: SocketAddress;
  readonly options: TcpOptions;
  private readonly port: Server;
  private readonly listener: TcpListener;
  private readonly housekeeping: Housekeeping<TcpConnection | TcpListener>;
  /** What needs housekeeping: the connections, and the listener while it has pending handshakes. */
  private readonly maintained = new Set<TcpConnection | TcpListener>();
  private readonly byToken = new Map<string, TcpConnection>();
  /** The links of ended connections, until their sockets are closed. */
  private readonly lingering = new Set<TcpLink>();
  private readonly openFilesMax: number;
  /** The file descriptors of accepted links, by certificate. */
  private readonly descriptors: Quota;

  constructor(given: TcpEndpointOptions, tls: TcpTls, port: Server, address: SocketAddress) {
    super(given, tls, given.transport.certificateCheckMs);
    this.address = address;
    this.options = given.transport;
    this.openFilesMax = given.openFilesMax ?? Number.POSITIVE_INFINITY;
    this.descriptors = new Quota(this.openFilesMax * DESCRIPTORS_SHARE);
    this.port = port;
    this.listener = new TcpListener(this, this, port);
    const intervalMs = housekeepingIntervalMs(this.options);
    this.housekeeping = new Housekeeping(this.clock, this.timers, intervalMs, this.maintained, this.housekeep);
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const connection = this.register(new TcpConnection(this, target.address, target, handler));
    if (this.closing !== undefined) connection.close(CLOSE_CODES.NONE, 'the endpoint is closed');
    else if (this.live.size > this.options.connectionsMax) {
      connection.closeWith(closedLocally('transport', CLOSE_CODES.INTERNAL, this.limitMessage, false));
    } else connection.dial('control');
    return connection;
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

  onHandshake(): void {
    this.maintained.add(this.listener);
    this.housekeeping.schedule();
  }

  onGreeted(link: TcpLink, notices: ServerHttp2Stream, peer: PeerIdentity, greeting: Greeting): void {
    const { acceptHandler, options, counters } = this;
    const joined = greeting.token === undefined ? undefined : this.byToken.get(greeting.token);
    const refuse = (code: number, message: string): void => {
      counters.connectionsRefused += 1;
      link.close(closedLocally('local', code, message, false));
    };
    if (acceptHandler === undefined || !this.isServing) {
      refuse(CLOSE_CODES.GOING_AWAY, 'this node does not accept connections');
    } else if (greeting.token !== undefined && joined?.admits(peer) !== true) {
      refuse(CLOSE_CODES.GOING_AWAY, 'this node does not have the connection that the link belongs to');
    } else if (joined === undefined && this.live.size >= options.connectionsMax) {
      link.close(this.refuseAtLimit(peer, this.limitMessage));
    } else if (!this.descriptors.take(peer.fingerprint)) {
      const limit = connectionLimitMessage('ulimit -n', this.openFilesMax, this.identity.id);
      link.close(this.refuseAtLimit(peer, `${limit}: this certificate has used its share of the file descriptors`));
    } else {
      void link.socketClosed.then(() => this.descriptors.give(peer.fingerprint));
      const token = greeting.token ?? Buffer.from(this.random.bytes(TOKEN_BYTES)).toString('hex');
      notices.respond({ ':status': 200, ...greetingHeaders({ ...options, token, port: 0, intermediates: [] }) });
      if (joined !== undefined) {
        if (greeting.isBulk === true) link.readAsBulk();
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

  ended(connection: TcpConnection, links: readonly TcpLink[]): void {
    this.live.delete(connection);
    this.maintained.delete(connection);
    if (!connection.initiator) this.byToken.delete(connection.token ?? '');
    for (const link of links) {
      this.lingering.add(link);
      void link.socketClosed.then(() => this.lingering.delete(link));
    }
  }

  private get limitMessage(): string {
    return connectionLimitMessage('transport.connectionsMax', this.options.connectionsMax, this.identity.id);
  }

  private register(connection: TcpConnection): TcpConnection {
    this.live.add(connection);
    this.maintained.add(connection);
    this.housekeeping.schedule();
    return connection;
  }

  private readonly housekeep = (maintained: TcpConnection | TcpListener, nowMs: number): void => {
    if (maintained instanceof TcpConnection) maintained.housekeep(nowMs);
    else {
      const timeoutMs = handshakeQueue(this.clock).timeoutMs(this.options.handshakeTimeoutMs);
      if (maintained.endHandshakes(nowMs - timeoutMs) === 0) this.maintained.delete(maintained);
    }
  };

  protected async shutDown(reason: string): Promise<void> {
    this.timers.cancel();
    // The port is free when this returns. The callback would wait for the accepted sockets.
    if (this.port.listening) this.port.close();
    const { listener, lingering } = this;
    for (const connection of [...this.live]) connection.close(CLOSE_CODES.GOING_AWAY, reason);
    const rttMs = [...lingering].reduce((longestMs, link) => Math.max(longestMs, link.rttMs), 0);
    const endMs = this.clock.nowMs() + Math.min(CLOSE_WAIT_MS + 2 * rttMs, CLOSE_WAIT_MS_MAX);
    const isOver = (): boolean => this.clock.nowMs() >= endMs && [...lingering].every(({ socket }) => !socket.writable);
    // Handshakes that complete meanwhile are rejected with a reason. Aborting them would send RST.
    await pollUntil(this.clock, CLOSE_POLL_MS, () => (lingering.size === 0 && !listener.hasHandshakes) || isOver());
    listener.endHandshakes(Number.POSITIVE_INFINITY);
    // The remaining sockets linger, but must not keep the process alive, as a pending write would.
    for (const { socket } of lingering) {
      if (socket.writableLength > 0) socket.destroy();
      else socket.unref();
    }
  }
}

/** The other file descriptors remain for files, handshakes and outgoing connections. */
const DESCRIPTORS_SHARE = 7 / 8;
const TOKEN_BYTES = 16;
/** How long `close` waits for the peers to close their sides, in addition to two round trips. */
const CLOSE_WAIT_MS = 200;
const CLOSE_WAIT_MS_MAX = 1_000;
const CLOSE_POLL_MS = 2;
