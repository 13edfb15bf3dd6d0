import type { IssuerExpiry, NodeId, NodeRole, PeerIdentity, SocketAddress } from '../base/index.js';
import type { Connection, ConnectionHandler } from './connection.js';
import type { EndpointCounters } from './endpoint-counters.js';

/**
 * A port with client and server connections. `transport/quic` and `transport/tcp` implement it for production,
 * `transport/fallback` combines the two, and `transport/memory` serves tests and simulations. All implementations pass
 * `transportContract`.
 */
export interface Endpoint extends StreamEndpoint {
  /** `denied` holds the SHA-256 fingerprints on the node's deny list and on the cluster's. */
  readonly trust: { readonly denied: ReadonlySet<string> };
  /**
   * Shares the port with another protocol, whose datagrams start with a byte below 0x40. QUIC never sends those,
   * because of its fixed bit (RFC 9000, section 17; RFC 9443). They are passed to `receive` from this call on.
   * Datagrams that arrive earlier or exceed `bytesMax` are dropped and counted. A second call replaces the receiver.
   */
  datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel;
}

/** The endpoint of a director, worker or client. */
export interface NodeEndpoint extends Endpoint {
  /** The CA in this node's chain that expires first. Absent if it knows none. */
  readonly issuerExpiry?: IssuerExpiry | undefined;
  /** Absent if the endpoint supports only one protocol. */
  transportStatus?(): TransportStatus;
}

/** The protocols that a node currently uses. */
export interface TransportStatus {
  /** The QUIC implementation: `addon` or `matrixai`. Absent if QUIC is unavailable. */
  readonly engine?: string | undefined;
  /** Why QUIC is unavailable, and how to enable it. */
  readonly whyNoQuic?: string | undefined;
  /** Why the node could not open its TCP port. */
  readonly whyNoTcp?: string | undefined;
  /** Open connections, inbound and outbound, that use TLS over TCP instead of QUIC. */
  readonly tcpConnections: number;
  /** The certificate ids of their peers; at most 64. */
  readonly tcpPeers: readonly string[];
}

/** An endpoint whose port carries only QUIC, such as the one for bulk traffic. */
export interface StreamEndpoint {
  /** The bound address, with the actual port. */
  readonly address: SocketAddress;
  readonly counters: Readonly<EndpointCounters>;
  /** The identity in this node's certificate, which may be renewed. Absent if there is no certificate. */
  readonly identity?: PeerIdentity;
  /** `on` if UDP GSO and GRO are in use; otherwise the reason why not. Absent if there is no real socket. */
  readonly segmentation?: string;
  /** The QUIC implementation. Absent if the endpoint uses none. */
  readonly engine?: 'addon' | 'matrixai' | undefined;
  /** Starts accepting connections; until then they are refused. `accept` returns the handler for each one. */
  listen(accept: (connection: Connection) => ConnectionHandler): void;
  /** Starts a connection and returns immediately. The outcome is reported through `onOpen` or `onClosed`. */
  connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
  /** Sets the 48-byte key that encrypts the session tickets of connections accepted from now on. */
  setTicketKey(key: Uint8Array): void;
  /**
   * Rejects the certificates and keys with these SHA-256 fingerprints, in addition to the node's own deny list, and closes their
   * connections. Each call replaces the previous list.
   */
  denyCertificates(fingerprints: readonly string[]): void;
  /** Reports the certificate of each handshake whose chain is trusted, even if it is denied. @internal */
  onVerified?(listener: (peer: PeerIdentity) => void): void;
  /** All inbound and outbound connections that are not closed. */
  connections(): Iterable<Connection>;
  /** Closes every connection with `reason` and then the socket. Idempotent. */
  close(reason?: string): Promise<void>;
}

export interface DatagramOptions {
  /**
   * Maximum size of a received or sent datagram, 1 to 65,507 bytes. A larger value lets an unauthenticated sender make
   * the receiver process more bytes.
   */
  readonly bytesMax: number;
  /**
   * The length of a prefix that is identical in all datagrams of a sender, and random enough not to occur elsewhere.
   * The receiver uses it to split datagrams coalesced by UDP GRO. Default 0: coalesced datagrams count as one.
   */
  readonly prefixBytes?: number | undefined;
}

/**
 * Receives an unauthenticated datagram. `from` is the apparent sender; IPv4 addresses are in dotted form, even on a
 * dual-stack socket. The receiver may keep `bytes`. If it throws, the error is logged and the datagram is lost.
 */
export type DatagramReceiver = (bytes: Uint8Array, from: SocketAddress) => void;

/** Sends datagrams of another protocol from the port of an {@link Endpoint}. */
export interface DatagramChannel {
  /**
   * Sends a datagram, or drops it and counts it as `foreignDropped`. It is dropped if it exceeds `bytesMax`, its first
   * byte is 0x3f or above, the address is unreachable or does not resolve, the send queue is full, or the endpoint is
   * closed. Never throws. `bytes` must not be modified afterwards.
   */
  send(bytes: Uint8Array, to: SocketAddress): void;
}

/** Whether a datagram with this first byte belongs to QUIC: a packet (0x40 and above) or a fragment of one (0x3f). */
export function isQuicByte(firstByte: number): boolean {
  return firstByte >= 0x3f;
}

export interface ConnectTarget {
  readonly address: SocketAddress;
  /** The role that the peer's certificate must have. */
  readonly role: NodeRole;
  /** The id that the peer's certificate must have; `undefined` accepts any node of the role. */
  readonly id?: NodeId | undefined;
  /** Whether to offer 0-RTT data if a session for this peer is stored. Default true. */
  readonly earlyData?: boolean | undefined;
  /** For a bulk port, which may change with each start: the peer's main port, under which the session is stored. @internal */
  readonly mainPort?: number | undefined;
  /** How long a peer that is known to be slow may stay silent before the fallback probes it over TCP. @internal */
  readonly patienceMs?: number | undefined;
  /** Asked periodically after the handshake timeout. The handshake continues while it returns true. @internal */
  readonly isWorthWaiting?: (() => boolean) | undefined;
  /** Whether the connection must not be replaced for speed, because data on the new one could overtake older data. @internal */
  readonly keepsOrder?: boolean | undefined;
}
