import { type Clock, FlotillaError, formatAddress, type SocketAddress } from '../../base/index.js';
import { deferringWith } from '../../system/index.js';
import type { MemoryConnection } from './connection.js';
import { MemoryEndpoint, type MemoryEndpointOptions, TICKET_KEY_BYTES } from './endpoint.js';
import type { ClientHello } from './handshake.js';
import type { MemoryNetworkOptions } from './options.js';
import { addressKey, MemoryPath } from './path.js';

/**
 * An in-process network, for simulations and for testing services. Its endpoints use no sockets but behave like those
 * of the QUIC transport: write batching, ordering within a stream, windows, stream limits, close codes, resumption and
 * 0-RTT data are the same. Both transports pass `transportContract`.
 *
 * These differences help tests:
 *
 * - A connection to an unused port fails immediately, not after a timeout.
 * - Received data is overwritten after `onData`.
 * - Errors thrown by handlers are not caught.
 * - `cut`, `heal` and `MemoryEndpoint.vanish` inject faults.
 */
export class MemoryNetwork {
  readonly clock: Clock;
  readonly options: MemoryNetworkOptions;
  /**
   * Calls a function in the next step of a simulated clock or, with a real clock, the next event-loop iteration.
   * @internal
   */
  readonly defer: (run: () => void) => void;
  private readonly endpoints = new Map<string, MemoryEndpoint>();
  /** The paths of all connections from one address to another. */
  private readonly paths = new Map<string, Set<MemoryPath>>();
  private readonly cuts = new Set<string>();
  private nextPort = FIRST_PORT;

  constructor(options: MemoryNetworkOptions) {
    this.options = options;
    this.clock = options.clock;
    this.defer = deferringWith(options.clock);
  }

  /** @throws FlotillaError `ADDRESS_IN_USE`, `OPTION_INVALID` */
  createEndpoint(options: MemoryEndpointOptions): MemoryEndpoint {
    const wanted = options.address ?? { host: '127.0.0.1', port: 0 };
    const address = { host: wanted.host, port: wanted.port === 0 ? this.freePort(wanted.host) : wanted.port };
    const key = addressKey(address);
    if (this.endpoints.has(key)) {
      throw new FlotillaError('ADDRESS_IN_USE', `another endpoint of this network is at ${formatAddress(address)}`);
    }
    const ticketKey = options.ticketKey ?? this.options.random.bytes(TICKET_KEY_BYTES);
    const endpoint = new MemoryEndpoint(this, address, options, ticketKey);
    this.endpoints.set(key, endpoint);
    return endpoint;
  }

  /**
   * Partitions two addresses. Packets are held until `heal`, which models retransmission; only connection closes are
   * lost. Connections between the two addresses end with `timeout` after `idleTimeoutMs`.
   */
  cut(a: SocketAddress, b: SocketAddress): void {
    this.cutOneWay(a, b);
    this.cutOneWay(b, a);
  }

  /** Stops all packets from one address to another. The other direction is not affected. */
  cutOneWay(from: SocketAddress, to: SocketAddress): void {
    const name = pathName(from, to);
    this.cuts.add(name);
    for (const path of this.paths.get(name) ?? []) path.hold();
    for (const connection of this.connectionsBetween(to, from)) connection.onPeerUnreachable('cut');
  }

  /** Ends a {@link cut}, and {@link cutOneWay} in either direction. */
  heal(a: SocketAddress, b: SocketAddress): void {
    this.healOneWay(a, b);
    this.healOneWay(b, a);
  }

  /** Ends a {@link cutOneWay}. The other direction is not affected. */
  healOneWay(from: SocketAddress, to: SocketAddress): void {
    const name = pathName(from, to);
    this.cuts.delete(name);
    for (const path of [...(this.paths.get(name) ?? [])]) path.release();
    for (const connection of this.connectionsBetween(to, from)) connection.onPeerReachable('cut');
  }

  isCut(from: SocketAddress, to: SocketAddress): boolean {
    return this.cuts.has(pathName(from, to));
  }

  /**
   * Opens the path of one side of a connection to the other side. Call `closePath` when the connection has ended.
   * @internal
   */
  openPath(from: SocketAddress, to: SocketAddress): MemoryPath {
    const { latencyMs, extraDelayMs = () => 0, resendDelayMs = () => 0 } = this.options;
    const delayMs = (bytes?: number): number => latencyMs + extraDelayMs(from, to, bytes);
    const path = new MemoryPath({ clock: this.clock, defer: this.defer, delayMs, resendDelayMs });
    const name = pathName(from, to);
    this.paths.getOrInsertComputed(name, () => new Set()).add(path);
    if (this.cuts.has(name)) path.hold();
    return path;
  }

  /** Packets in flight still arrive, but are not retransmitted after a partition. @internal */
  closePath(from: SocketAddress, to: SocketAddress, path: MemoryPath): void {
    const name = pathName(from, to);
    const others = this.paths.get(name);
    others?.delete(path);
    if (others?.size === 0) this.paths.delete(name);
  }

  /**
   * Delivers a datagram of another protocol, subject to partitions and `datagramLossRate`.
   * @internal
   */
  datagram(from: SocketAddress, name: SocketAddress, bytes: Uint8Array): void {
    const to = this.resolve(name);
    const { latencyMs, datagramLossRate, datagramDuplicateRate = 0, extraDelayMs, random } = this.options;
    if (datagramLossRate > 0 && random.float() < datagramLossRate) return;
    const deliver = (): void => {
      if (!this.cuts.has(pathName(from, to))) this.endpoints.get(addressKey(to))?.receiveForeign(bytes, from);
    };
    const copies = datagramDuplicateRate > 0 && random.float() < datagramDuplicateRate ? 2 : 1;
    for (let copy = 0; copy < copies; copy += 1) {
      const delayMs = latencyMs + (extraDelayMs?.(from, to, bytes.length) ?? 0);
      if (delayMs > 0) this.clock.setTimer(delayMs, deliver);
      else this.defer(deliver);
    }
  }

  /**
   * Delivers a client's first flight to whichever endpoint has the address on arrival. Until a server reads it, it is
   * retransmitted with exponential backoff, as in QUIC (RFC 9002, section 6.2).
   * @internal
   */
  hello(client: MemoryConnection, hello: ClientHello, pauseMs = FIRST_TIMEOUT_MS): void {
    if (client.state === 'closed') return;
    const { remote } = client;
    client.path.send(() => {
      const server = this.endpoints.get(addressKey(remote));
      if (server === undefined && this.options.refusesUnusedPorts !== false) {
        const message = `nothing is listening at ${formatAddress(remote)}`;
        this.answer(client, () => client.receive([{ type: 'refused', message, reason: 'CONNECT_FAILED' }]));
        return;
      }
      if (client.other === undefined) client.retransmitLater(pauseMs, () => this.hello(client, hello, 2 * pauseMs));
      server?.receiveHello(client, hello);
    });
  }

  /**
   * Sends a client a stateless reset, if an endpoint is listening at its peer's address. Otherwise the client
   * retransmits its packet, and may be reset then.
   * @internal
   */
  reset(client: MemoryConnection, pauseMs = PROBE_MS): void {
    if (this.options.resets === false) return;
    const server = this.endpoints.get(addressKey(client.remote));
    if (server?.isServing === true) server.whenRead(() => this.answer(client, () => client.receiveReset()));
    else client.retransmitLater(pauseMs, () => this.reset(client, 2 * pauseMs));
  }

  /** @internal */
  resolve({ host, port }: SocketAddress): SocketAddress {
    return { host: this.options.resolve?.(host) ?? host, port };
  }

  /** Frees the address of an endpoint. @internal */
  remove(endpoint: MemoryEndpoint): void {
    const key = addressKey(endpoint.address);
    if (this.endpoints.get(key) === endpoint) this.endpoints.delete(key);
  }

  /** Delivers one packet to a client from the address that it is connected to. */
  private answer({ local, remote }: MemoryConnection, deliver: () => void): void {
    const back = this.openPath(remote, local);
    back.send(() => {
      this.closePath(remote, local, back);
      deliver();
    });
  }

  private connectionsBetween(local: SocketAddress, remote: SocketAddress): Iterable<MemoryConnection> {
    return this.endpoints.get(addressKey(local))?.connectionsTo(remote) ?? [];
  }

  private freePort(host: string): number {
    while (this.endpoints.has(addressKey({ host, port: this.nextPort }))) this.nextPort += 1;
    this.nextPort += 1;
    return this.nextPort - 1;
  }
}

/** The probe timeout without an RTT sample (RFC 9002, section 6.2.2). */
const FIRST_TIMEOUT_MS = 1_000;
/** The probe timeout with an RTT sample. */
const PROBE_MS = 50;

function pathName(from: SocketAddress, to: SocketAddress): string {
  return `${addressKey(from)}>${addressKey(to)}`;
}

const FIRST_PORT = 40_000;
