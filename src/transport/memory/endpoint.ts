import { CLOSE_CODES, type Clock, FlotillaError, type PeerIdentity, type SocketAddress } from '../../base/index.js';
import { type Connection, type ConnectionHandler, SILENT_CONNECTION_HANDLER } from '../connection.js';
import {
  type ConnectTarget,
  type DatagramChannel,
  type DatagramOptions,
  type DatagramReceiver,
  isQuicByte,
  type NodeEndpoint,
} from '../endpoint.js';
import { EndpointCounters } from '../endpoint-counters.js';
import { USABLE_SHARE } from '../idle-expiry.js';
import type { SessionStore } from '../session-store.js';
import { MemoryConnection, type PacketNetwork } from './connection.js';
import { ClientHandshake, type ClientHello, reasonToReject, ServerHandshake } from './handshake.js';
import type { MemoryNetworkOptions } from './options.js';
import { addressKey } from './path.js';
import { instantStack, type ProtocolStack } from './stack.js';

export interface MemoryEndpointOptions {
  /** The address of the endpoint. Port 0 picks a free one. Default: 127.0.0.1 and a free port. */
  readonly address?: SocketAddress;
  /** The identity that a real endpoint would have in its certificate. */
  readonly identity: PeerIdentity;
  /** The session store. Pass the same one to simulate a client restart. Default: a new one. */
  readonly sessions?: SessionStore;
  /** The 48-byte key for tickets. Endpoints with the same key resume each other's sessions. Default: random. */
  readonly ticketKey?: Uint8Array;
  /** The process that owns the endpoint. Default: one that is never paused and uses the network's clock. */
  readonly process?: EndpointProcess | undefined;
  /** Default: one whose work takes no time. @internal */
  readonly stack?: ProtocolStack | undefined;
}

/** What an endpoint needs from a simulated process. */
export interface EndpointProcess extends Clock {
  /** Calls `run` in the process's next event-loop iteration. */
  defer(run: () => void): void;
  /** Calls `run` when the process reads from its sockets. */
  receive(run: () => void): void;
}

/** An endpoint in a `MemoryNetwork`, created by `createEndpoint`. */
export class MemoryEndpoint implements NodeEndpoint {
  readonly address: SocketAddress;
  readonly identity: PeerIdentity;
  readonly counters = new EndpointCounters();
  /** @internal */
  readonly network: EndpointNetwork;
  /** @internal */
  readonly stack: ProtocolStack;
  private readonly sessions: SessionStore;
  private readonly process: EndpointProcess | undefined;
  private ticketKey: string;
  private foreign: { readonly receive: DatagramReceiver; readonly bytesMax: number } | undefined;
  private acceptHandler: ((connection: Connection) => ConnectionHandler) | undefined;
  private readonly live = new Set<MemoryConnection>();
  private closed = false;
  /** On the network's clock. */
  private pausedMs: number | undefined;
  /** @internal */
  denied: ReadonlySet<string> = new Set();

  /** @hidden */
  constructor(network: EndpointNetwork, address: SocketAddress, options: MemoryEndpointOptions, ticketKey: Uint8Array) {
    this.network = network;
    this.address = address;
    this.identity = options.identity;
    this.sessions = options.sessions ?? new Map();
    this.ticketKey = hex(ticketKey);
    this.process = options.process;
    this.stack = options.stack ?? instantStack(this);
  }

  get clock(): Clock {
    return this.process ?? this.network.clock;
  }

  get options(): MemoryNetworkOptions {
    return this.network.options;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    this.acceptHandler = accept;
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    const connection = new MemoryConnection(this, this.network.resolve(target.address), true, handler);
    if (this.closed) {
      connection.close(CLOSE_CODES.NONE, 'the endpoint is closed');
      return connection;
    }
    const handshake = new ClientHandshake(connection, target, this.sessions);
    connection.handshake = handshake;
    this.live.add(connection);
    const hello = (flight: ClientHello): void => this.network.hello(connection, flight);
    this.stack.dial(connection, () => handshake.start(hello, this.identity));
    return connection;
  }

  /** @throws FlotillaError `OPTION_INVALID` */
  setTicketKey(key: Uint8Array): void {
    if (key.length !== TICKET_KEY_BYTES) {
      throw new FlotillaError('OPTION_INVALID', `ticketKey has ${key.length} bytes: it must be ${TICKET_KEY_BYTES}`);
    }
    this.ticketKey = hex(key);
  }

  get trust(): { readonly denied: ReadonlySet<string> } {
    return this;
  }

  denyCertificates(fingerprints: readonly string[]): void {
    this.denied = new Set(fingerprints);
    for (const connection of [...this.live]) {
      const peer = connection.peer ?? connection.handshake.peer;
      const why = peer === undefined ? undefined : reasonToReject(peer, this);
      if (why !== undefined) connection.rejectCertificate(why);
    }
  }

  connections(): Iterable<Connection> {
    return this.live;
  }

  datagrams(receive: DatagramReceiver, { bytesMax }: DatagramOptions): DatagramChannel {
    this.foreign = { receive, bytesMax };
    return { send: (bytes, to) => this.sendForeign(bytes, to, bytesMax) };
  }

  async close(reason = 'the node is shutting down'): Promise<void> {
    if (this.closed) return;
    this.closed = true;
    for (const connection of [...this.live]) connection.close(CLOSE_CODES.GOING_AWAY, reason);
    this.network.remove(this);
    await null;
  }

  /**
   * Ends the endpoint as SIGKILL would, and frees its address. Neither handlers nor peers are notified, so the peers'
   * connections end at their idle timeout.
   */
  vanish(): void {
    this.closed = true;
    for (const connection of [...this.live]) connection.vanish();
    this.network.remove(this);
  }

  /** A datagram of another protocol has arrived. @internal */
  receiveForeign(bytes: Uint8Array, from: SocketAddress): void {
    this.stack.receiveDatagram(() => this.readForeign(bytes, from));
  }

  private readForeign(bytes: Uint8Array, from: SocketAddress): void {
    this.counters.datagramsReceived += 1;
    if (this.foreign === undefined || bytes.length > this.foreign.bytesMax) {
      this.counters.foreignDropped += 1;
      return;
    }
    this.counters.foreignReceived += 1;
    this.foreign.receive(bytes, from);
  }

  /** A client's hello has arrived. @internal */
  receiveHello(client: MemoryConnection, hello: ClientHello): void {
    // The kernel accepts a TCP connection, even if the process is paused.
    if (client.protocol === 'tcp') client.isAnswered = true;
    this.stack.receiveHello(client, () => this.readHello(client, hello));
  }

  private readHello(client: MemoryConnection, hello: ClientHello): void {
    if (client.state === 'closed' || client.other !== undefined) return;
    const connection = new MemoryConnection(this, client.local, false, SILENT_CONNECTION_HANDLER);
    connection.other = client;
    this.counters.datagramsReceived += 1;
    const { acceptHandler: accept } = this;
    if (accept === undefined) {
      this.counters.connectionsRefused += 1;
      const message = 'the node does not accept connections';
      connection.transmit([{ type: 'refused', message, reason: 'CONNECT_FAILED' }]);
      return;
    }
    client.other = connection;
    this.live.add(connection);
    const side = { identity: this.identity, ticketKey: this.ticketKey, accept };
    const handshake = new ServerHandshake(connection, side, hello);
    connection.handshake = handshake;
    handshake.start();
    client.onHelloRead();
  }

  /**
   * Simulates a paused process for the peers: their connections time out unless {@link goOn} is called before their
   * idle timeouts expire.
   */
  standStill(): void {
    this.pausedMs ??= this.network.clock.nowMs();
    for (const connection of this.live) connection.other?.onPeerUnreachable('standstill');
  }

  /** Ends {@link standStill}. */
  goOn(): void {
    const nowMs = this.network.clock.nowMs();
    const isExpired = nowMs - (this.pausedMs ?? nowMs) >= USABLE_SHARE * this.options.idleTimeoutMs;
    this.pausedMs = undefined;
    for (const connection of this.live) {
      connection.other?.onPeerReachable('standstill');
      if (isExpired && connection.state === 'open') connection.mayHaveExpired = true;
    }
  }

  /** @internal */
  defer(run: () => void): void {
    if (this.process === undefined) this.network.defer(run);
    else this.process.defer(run);
  }

  /** @internal */
  whenRead(run: () => void): void {
    if (this.process === undefined) run();
    else this.process.receive(run);
  }

  /** @internal */
  get isServing(): boolean {
    return this.acceptHandler !== undefined;
  }

  /** @internal */
  ended(connection: MemoryConnection): void {
    this.live.delete(connection);
  }

  private sendForeign(bytes: Uint8Array, to: SocketAddress, bytesMax: number): void {
    const isValid = bytes.length > 0 && bytes.length <= bytesMax && !isQuicByte(bytes[0] as number);
    if (!isValid || this.closed) {
      this.counters.foreignDropped += 1;
      return;
    }
    this.counters.foreignSent += 1;
    this.counters.datagramsSent += 1;
    this.stack.onSent();
    this.network.datagram(this.address, to, bytes);
  }

  /** The connections with the endpoint at `remote`. @internal */
  *connectionsTo(remote: SocketAddress): Iterable<MemoryConnection> {
    for (const connection of this.live) if (addressKey(connection.remote) === addressKey(remote)) yield connection;
  }
}

/** What an endpoint needs from its `MemoryNetwork`. */
interface EndpointNetwork extends PacketNetwork {
  readonly clock: Clock;
  readonly options: MemoryNetworkOptions;
  defer(run: () => void): void;
  resolve(address: SocketAddress): SocketAddress;
  hello(client: MemoryConnection, hello: ClientHello): void;
  datagram(from: SocketAddress, to: SocketAddress, bytes: Uint8Array): void;
  remove(endpoint: MemoryEndpoint): void;
}

export const TICKET_KEY_BYTES = 48;

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}
