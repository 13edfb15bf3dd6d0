import { certifies, nodeId, nodeRole, type PeerIdentity, SLOW_TCP_PEER, type Timer } from '../../base/index.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import type { ConnectTarget } from '../endpoint.js';
import type { SessionStore } from '../session-store.js';
import type { MemoryConnection, MemoryConnectionHost, MemoryHandshake } from './connection.js';
import type { Frame } from './frame.js';
import { addressKey } from './path.js';

/**
 * The client's side of a handshake. It models the TLS 1.3 flights (RFC 8446, section 2), so that resumption and 0-RTT
 * data need as many round trips as in production:
 *
 * ```
 *   client                                   server
 *   hello (ticket?) ------------------------>
 *   [0-RTT data] --------------------------->  delivered if the ticket is accepted, otherwise kept until `finished`
 *                <------------------------ serverHello (resumed?, new ticket)
 *   open         finished ------------------>  open (with 0-RTT data since the hello)
 * ```
 */
export class ClientHandshake implements MemoryHandshake {
  earlyData = false;
  private readonly connection: MemoryConnection;
  private readonly target: ConnectTarget;
  private readonly sessionKey: string;
  private readonly sessions: SessionStore;
  private timer: Timer;
  /** Set once its certificate has been verified. */
  private server: PeerIdentity | undefined;
  /** The server that can read the 0-RTT data. */
  private earlyServer: PeerIdentity | undefined;

  constructor(connection: MemoryConnection, target: ConnectTarget, sessions: SessionStore) {
    this.connection = connection;
    this.target = target;
    this.sessions = sessions;
    this.sessionKey = sessionKey(target);
    this.timer = this.startTimeout();
  }

  get peer(): PeerIdentity | undefined {
    return this.server ?? this.earlyServer;
  }

  /** Sends the first flight. With a session for the target, the connection is usable immediately (state `early`). */
  start(hello: (hello: ClientHello) => void, identity: PeerIdentity): void {
    const { connection } = this;
    if (connection.state !== 'connecting') return;
    const session = this.sessions.get(this.sessionKey);
    const ticket = session === undefined ? undefined : decodeTicket(session);
    const isTrusted = ticket !== undefined && this.reasonToRejectServer(ticket.server) === undefined;
    this.earlyData = isTrusted && this.target.earlyData !== false && connection.endpoint.options.earlyData;
    connection.endpoint.counters.datagramsSent += 1;
    hello({ identity, ticket, offersEarlyData: this.earlyData });
    if (!this.earlyData) return;
    this.earlyServer = ticket?.server;
    connection.state = 'early';
    connection.handler.onOpen(connection);
  }

  defers(): boolean {
    return false;
  }

  onFrame(frame: Frame): void {
    if (frame.type === 'finished') this.open();
    if (frame.type !== 'serverHello') return;
    const { connection } = this;
    const ticket = decodeTicket(frame.ticket);
    const why = ticket === undefined ? 'the session ticket cannot be read' : this.reasonToRejectServer(ticket.server);
    if (ticket === undefined || why !== undefined) {
      connection.rejectCertificate(why ?? '');
      return;
    }
    connection.resumed = frame.resumed;
    this.sessions.set(this.sessionKey, frame.ticket);
    this.server = ticket.server;
    connection.transmit([{ type: 'finished' }]);
    this.timer.cancel();
    if (connection.endpoint.stack.protocol === 'tcp') this.timer = this.startTimeout();
    else this.open();
  }

  cancel(): void {
    this.timer.cancel();
  }

  /** Each step has the whole timeout. */
  private startTimeout(): Timer {
    const { connection } = this;
    const { clock, options } = connection.endpoint;
    const late = `no connection within ${options.handshakeTimeoutMs} ms`;
    const check = (): void => {
      if (this.target.isWorthWaiting?.() === true) {
        this.timer = clock.setTimer(options.handshakeTimeoutMs / 4, check, { unref: true });
      } else connection.fail('timeout', connection.isAnswered ? `${late}: ${SLOW_TCP_PEER}` : late);
    };
    return clock.setTimer(options.handshakeTimeoutMs, check, { unref: true });
  }

  private open(): void {
    const { connection, server } = this;
    if (server === undefined) return;
    this.timer.cancel();
    connection.endpoint.counters.connectionsOpened += 1;
    countHandshake(connection);
    connection.open(server);
  }

  private reasonToRejectServer(server: PeerIdentity): string | undefined {
    const { role, id } = this.target;
    if (server.role !== role) return `the peer is ${server.role} ${server.id}, not a ${role}`;
    if (id !== undefined && !certifies(server, id)) return `the peer is ${server.role} ${server.id}, not ${id}`;
    return reasonToReject(server, this.connection.endpoint);
  }
}

/** The server's side. */
export class ServerHandshake implements MemoryHandshake {
  private readonly connection: MemoryConnection;
  private readonly server: ServerSide;
  private readonly client: PeerIdentity;
  private readonly offersEarlyData: boolean;
  private readonly ticket: Ticket | undefined;
  private confirmed = false;
  /** Packets that arrived before the handshake completed. */
  private early: (readonly Frame[])[] = [];

  constructor(connection: MemoryConnection, server: ServerSide, hello: ClientHello) {
    this.connection = connection;
    this.server = server;
    this.offersEarlyData = hello.offersEarlyData;
    this.ticket = hello.ticket?.key === server.ticketKey ? hello.ticket : undefined;
    // As in TLS, a resumed connection has the identities of the first handshake.
    this.client = this.ticket?.client ?? hello.identity;
    connection.resumed = this.ticket !== undefined;
  }

  get peer(): PeerIdentity {
    return this.client;
  }

  get earlyData(): boolean {
    return !this.confirmed && this.connection.resumed && this.offersEarlyData;
  }

  /** Answers the client's hello. */
  start(): void {
    const { connection, client, server } = this;
    const why = reasonToReject(client, connection.endpoint);
    if (why !== undefined) {
      connection.rejectCertificate(why);
      return;
    }
    const session = this.ticket ?? { key: server.ticketKey, client, server: server.identity };
    connection.transmit([{ type: 'serverHello', resumed: connection.resumed, ticket: encodeTicket(session) }]);
    if (this.earlyData) this.open();
  }

  defers(frames: readonly Frame[]): boolean {
    const { connection } = this;
    if (connection.state !== 'connecting' || frames.some(({ type }) => type === 'finished' || type === 'close')) {
      return false;
    }
    this.early.push(frames);
    return true;
  }

  onFrame(frame: Frame): void {
    if (frame.type !== 'finished' || this.confirmed) return;
    const { connection } = this;
    this.confirmed = true;
    if (connection.endpoint.stack.protocol === 'tcp') connection.transmit([{ type: 'finished' }]);
    if (connection.state === 'connecting') this.open();
  }

  cancel(): void {
    this.early = [];
  }

  private open(): void {
    const { connection } = this;
    connection.handler = this.server.accept(connection);
    connection.endpoint.counters.connectionsAccepted += 1;
    countHandshake(connection);
    connection.open(this.client);
    // Later packets may have been read already, and must not overtake these.
    const { early } = this;
    this.early = [];
    for (const frames of early) connection.handle(frames);
  }
}

/** A client's first flight. */
export interface ClientHello {
  readonly identity: PeerIdentity;
  /** The session that the client offers to resume. */
  readonly ticket: Ticket | undefined;
  readonly offersEarlyData: boolean;
}

/** What a server's handshake needs from its endpoint. */
interface ServerSide {
  readonly identity: PeerIdentity;
  readonly ticketKey: string;
  accept(connection: Connection): ConnectionHandler;
}

/** Why an endpoint rejects a certificate; `undefined` if it accepts it. */
export function reasonToReject(
  { role, id, notAfterMs, fingerprint }: PeerIdentity,
  { clock, denied }: Pick<MemoryConnectionHost, 'clock' | 'denied'>,
): string | undefined {
  if (denied.has(fingerprint)) return `the certificate of ${role} ${id} is on the deny list`;
  return clock.wallMs() > notAfterMs ? `the certificate of ${role} ${id} has expired` : undefined;
}

function countHandshake(connection: MemoryConnection): void {
  const { counters } = connection.endpoint;
  if (connection.resumed) counters.handshakesResumed += 1;
  else counters.handshakesFull += 1;
  if (connection.resumed && connection.earlyData) counters.handshakesEarlyData += 1;
}

/** What a session ticket retains from the original handshake. */
interface Ticket {
  /** The server's ticket key in hexadecimal. A server with another key does not accept the ticket. */
  readonly key: string;
  readonly client: PeerIdentity;
  readonly server: PeerIdentity;
}

/** Encodes a ticket. It is not encrypted, because it does not leave the process. */
export function encodeTicket(ticket: Ticket): Uint8Array {
  return Buffer.from(JSON.stringify(ticket));
}

/** Decodes a ticket. Returns `undefined` for bytes that {@link encodeTicket} did not produce. */
export function decodeTicket(bytes: Uint8Array): Ticket | undefined {
  try {
    const value = JSON.parse(Buffer.from(bytes).toString()) as Ticket;
    return { key: String(value.key), client: parseIdentity(value.client), server: parseIdentity(value.server) };
  } catch {
    return undefined;
  }
}

/** The session store key for a peer: its role and address, as in the QUIC transport. */
function sessionKey(target: ConnectTarget): string {
  return `${target.role}@${addressKey(target.address)}`;
}

function parseIdentity(identity: PeerIdentity): PeerIdentity {
  // JSON writes `Infinity`, for a certificate that does not expire, as null.
  const notAfterMs = identity.notAfterMs ?? Number.POSITIVE_INFINITY;
  return {
    id: nodeId(identity.id),
    role: nodeRole(identity.role),
    notAfterMs,
    fingerprint: String(identity.fingerprint),
  };
}
