import {
  type Clock,
  formatAddress,
  type IssuerExpiry,
  type Logger,
  type PeerIdentity,
  type SocketAddress,
  unmappedAddress,
} from '../../base/index.js';
import type { Connection, ConnectionHandler } from '../connection.js';
import type { ConnectTarget, Endpoint, NodeEndpoint, TransportStatus } from '../endpoint.js';
import { EndpointCounters } from '../endpoint-counters.js';
import { ProtocolRace, type RaceContext } from './protocol-race.js';
import { TcpPeers } from './tcp-peers.js';
import type { StartTcpProbe } from './tcp-probe.js';

export type FallbackEndpointParts = {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Why this endpoint accepts no TCP connections although it is listening. */
  readonly whyNoTcp?: string | undefined;
  readonly probe: StartTcpProbe;
} & (
  | {
      readonly quic: ProtocolEndpoint & { readonly options: { readonly handshakeTimeoutMs: number } };
      /** A function opens the endpoint lazily. `undefined` disables the fallback. */
      readonly tcp?: ProtocolEndpoint | (() => Promise<ProtocolEndpoint>) | undefined;
    }
  | {
      readonly quic?: undefined;
      readonly whyNoQuic: string;
      readonly tcp: ProtocolEndpoint;
      /** A UDP socket for `datagrams`, which need no QUIC engine. */
      readonly udp: Pick<Endpoint, 'datagrams' | 'close'> & Pick<NodeEndpoint, 'counters'>;
    }
);

type ProtocolEndpoint = NodeEndpoint & { readonly identity: PeerIdentity; reloadTls?(): Promise<boolean> };

/**
 * An endpoint that prefers QUIC and falls back to TLS over TCP. It accepts both on the same port number, and exposes
 * the connections of those transports unwrapped.
 */
export class FallbackEndpoint implements NodeEndpoint {
  /** The totals of both protocols. */
  readonly counters: Readonly<EndpointCounters>;
  readonly datagrams: Endpoint['datagrams'];
  readonly segmentation: string;
  private readonly given: FallbackEndpointParts;
  private readonly preferred: ProtocolEndpoint;
  /** The endpoints that are open. */
  private readonly parts: ProtocolEndpoint[];
  private readonly race: RaceContext | undefined;
  /**
   * Accepted TCP connections that have had a stream. Others may be mere attempts of a caller's {@link ProtocolRace}.
   */
  private readonly used = new WeakSet<Connection>();
  private openingTcp: Promise<ProtocolEndpoint> | undefined;
  private denied: readonly string[] = [];
  private closing: Promise<void> | undefined;

  constructor(given: FallbackEndpointParts) {
    const { quic, tcp, probe, clock, logger } = given;
    const udp = given.quic === undefined ? given.udp : given.quic;
    this.given = given;
    this.preferred = given.quic === undefined ? given.tcp : given.quic;
    this.parts = [quic, tcp].filter((part) => typeof part === 'object');
    this.segmentation = quic?.segmentation ?? 'no QUIC';
    this.datagrams = (receive, options) => udp.datagrams(receive, options);
    this.counters = sumOf(() => (quic === undefined ? [udp, ...this.parts] : this.parts));
    if (quic === undefined || tcp === undefined) return;
    const open = (): Promise<ProtocolEndpoint> => {
      this.openingTcp ??= typeof tcp === 'function' ? this.openTcp(tcp) : Promise.resolve(tcp);
      return this.openingTcp;
    };
    const { handshakeTimeoutMs } = quic.options;
    this.race = { quic, tcp: open, probe, clock, handshakeTimeoutMs, peers: new TcpPeers(quic, clock, logger) };
  }

  get address(): SocketAddress {
    return this.preferred.address;
  }

  get identity(): PeerIdentity {
    return this.preferred.identity;
  }

  get issuerExpiry(): IssuerExpiry | undefined {
    return this.preferred.issuerExpiry;
  }

  get trust(): NodeEndpoint['trust'] {
    return this.preferred.trust;
  }

  get engine(): NodeEndpoint['engine'] {
    return this.given.quic?.engine;
  }

  transportStatus(): TransportStatus {
    const { given, engine } = this;
    const open = this.fallbackConnections();
    return {
      ...(engine === undefined ? {} : { engine }),
      ...(given.quic === undefined ? { whyNoQuic: given.whyNoQuic } : {}),
      ...(given.whyNoTcp === undefined ? {} : { whyNoTcp: given.whyNoTcp }),
      tcpConnections: open.length,
      tcpPeers: [...new Set(open.flatMap(({ peer }) => peer?.id ?? []))].sort().slice(0, TCP_PEERS_MAX),
    };
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    const acceptTcp = (accepted: Connection): ConnectionHandler => {
      const handler = accept(accepted);
      return {
        onOpen: (connection) => handler.onOpen(connection),
        onClosed: (connection, reason) => handler.onClosed(connection, reason),
        onStream: (connection, stream) => {
          this.used.add(connection);
          return handler.onStream(connection, stream);
        },
      };
    };
    for (const part of this.parts) part.listen(part === this.given.quic ? accept : acceptTcp);
  }

  connect(target: ConnectTarget, handler: ConnectionHandler): Connection {
    if (this.race === undefined || this.closing !== undefined) return this.preferred.connect(target, handler);
    return new ProtocolRace(this.race, target, handler);
  }

  setTicketKey(key: Uint8Array): void {
    for (const part of this.parts) part.setTicketKey(key);
  }

  denyCertificates(fingerprints: readonly string[]): void {
    this.denied = fingerprints;
    for (const part of this.parts) part.denyCertificates(fingerprints);
  }

  /** Covers the protocols that listen, which are open from the start. @internal */
  onVerified(listener: (peer: PeerIdentity) => void): void {
    for (const part of this.parts) part.onVerified?.(listener);
  }

  /** Reloads the certificate files, and returns whether anything changed. */
  async reloadTls(): Promise<boolean> {
    return (await Promise.all(this.parts.map((part) => part.reloadTls?.()))).includes(true);
  }

  *connections(): IterableIterator<Connection> {
    for (const part of this.parts) yield* part.connections();
  }

  close(reason?: string): Promise<void> {
    this.closing ??= this.shutDown(reason);
    return this.closing;
  }

  /** Excludes peers that also have a QUIC connection: a long-lived stream stays on TCP after QUIC has recovered. */
  private fallbackConnections(): Connection[] {
    const { quic } = this.given;
    const tcp = this.parts.find((part) => part !== quic);
    const inUse = openOf(tcp).filter((connection) => connection.initiator || this.used.has(connection));
    if (inUse.length === 0) return inUse;
    const withQuic = new Set(openOf(quic).map(addressOf));
    return inUse.filter((connection) => !withQuic.has(addressOf(connection)));
  }

  private async openTcp(open: () => Promise<ProtocolEndpoint>): Promise<ProtocolEndpoint> {
    try {
      const tcp = await open();
      tcp.denyCertificates(this.denied);
      this.parts.push(tcp);
      return tcp;
    } catch (error) {
      // The certificate files may be in the middle of a renewal.
      this.openingTcp = undefined;
      throw error;
    }
  }

  private async shutDown(reason: string | undefined): Promise<void> {
    const { given } = this;
    this.race?.peers.close();
    await Promise.all([
      ...this.parts.map((part) => part.close(reason)),
      given.quic === undefined ? given.udp.close() : undefined,
      this.openingTcp?.then(
        (tcp) => tcp.close(reason),
        () => undefined,
      ),
    ]);
  }
}

function openOf(part: ProtocolEndpoint | undefined): Connection[] {
  return [...(part?.connections() ?? [])].filter(({ state }) => state === 'open');
}

function addressOf({ remote }: Connection): string {
  return formatAddress(unmappedAddress(remote));
}

/** Counters that sum those of `sources` on every read. */
function sumOf(sources: () => readonly Pick<NodeEndpoint, 'counters'>[]): Readonly<EndpointCounters> {
  const sums = new EndpointCounters();
  for (const name of Object.keys(sums) as (keyof EndpointCounters)[]) {
    const get = (): number => sources().reduce((sum, { counters }) => sum + counters[name], 0);
    Object.defineProperty(sums, name, { get, enumerable: true });
  }
  return sums;
}

const TCP_PEERS_MAX = 64;
