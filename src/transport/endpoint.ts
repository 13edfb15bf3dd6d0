import type { NodeId, NodeRole, PeerIdentity, SocketAddress } from '../base/index.js';
import type { Connection, ConnectionHandler } from './connection.js';
import type { EndpointCounters, OptionalCounter } from './endpoint-counters.js';

/**
 * A port with client and server connections on it. `transport/quic` and `transport/tcp` implement it for production, where
 * `transport/fallback` combines them, and `transport/memory` for tests and simulations. All implementations pass `transportContract`.
 */
export interface Endpoint extends StreamEndpoint {
  /** `denied` has the SHA-256 fingerprints of the certificates that the node's own deny list or the cluster rejects. */
  readonly trust?: { readonly denied: ReadonlySet<string> } | undefined;
  /**
   * Shares the port with another protocol. Its datagrams begin with a byte below 0x40, which QUIC never sends because
   * of its fixed bit (RFC 9000, section 17; RFC 9443). They go to `receive` from this call on. Datagrams that arrive
   * earlier, or are longer than `bytesMax`, are dropped and counted. A second call replaces the receiver.
   */
  datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel;
}

/**
 * The endpoint of a director, worker or client. A node enforces deny lists and exports all counters as metrics, so it uses no
 * endpoint that lacks these members. All transports of this package have them.
 */
export interface NodeEndpoint extends Endpoint {
  readonly counters: Readonly<EndpointCounters>;
  readonly trust: { readonly denied: ReadonlySet<string> };
  denyCertificates(fingerprints: readonly string[]): void;
  /** Missing if the endpoint has no choice of protocols. */
  transportStatus?(): TransportStatus;
}

/** Which protocols a node uses at the moment. */
export interface TransportStatus {
  /** The QUIC implementation: `addon` or `matrixai`. Missing if the node has no QUIC. */
  readonly engine?: string | undefined;
  /** Why the node has no QUIC, and how to get it. */
  readonly whyNoQuic?: string | undefined;
  /** Why the node could not open its TCP port. */
  readonly whyNoTcp?: string | undefined;
  /** Open connections that use TLS over TCP in place of QUIC, accepted ones and made ones. */
  readonly tcpConnections: number;
  /** The ids in the certificates of their peers; at most 64. */
  readonly tcpPeers: readonly string[];
}

/** An endpoint whose port belongs to QUIC alone, such as the one for bulk traffic. */
export interface StreamEndpoint {
  /** The bound address, with the real port. */
  readonly address: SocketAddress;
  readonly counters: Readonly<Omit<EndpointCounters, OptionalCounter> & Partial<EndpointCounters>>;
  /** The identity in this node's certificate, which may be renewed. Missing where there is no certificate. */
  readonly identity?: PeerIdentity;
  /** `on` if the kernel cuts and joins datagrams; otherwise the reason why not. Missing if there is no kernel. */
  readonly segmentation?: string;
  /** The QUIC implementation. Missing if the endpoint uses none. */
  readonly engine?: 'addon' | 'matrixai' | undefined;
  /** Starts to accept connections, which are refused before. `accept` returns the handler of each. */
  listen(accept: (connection: Connection) => ConnectionHandler): void;
  /** Starts a connection and returns at once. The handler learns the outcome by `onOpen` or `onClosed`. */
  connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
  /** Sets the 48-byte key that seals session tickets of connections accepted from now on. */
  setTicketKey(key: Uint8Array): void;
  /**
   * Refuses the certificates with these SHA-256 fingerprints from now on, in addition to those of the node's own deny list,
   * and closes their connections. The next call replaces the list. Missing if the endpoint cannot enforce a deny list.
   */
  denyCertificates?(fingerprints: readonly string[]): void;
  /** The connections that are not closed, accepted ones and made ones. */
  connections(): Iterable<Connection>;
  /** Closes every connection with `reason` and then the socket. Idempotent. */
  close(reason?: string): Promise<void>;
}

export interface DatagramOptions {
  /**
   * The longest datagram that is received and sent, 1 to 65,507 bytes. A larger value lets a stranger make the receiver
   * look at more bytes.
   */
  readonly bytesMax: number;
  /**
   * How many bytes at the beginning are the same in all datagrams of a sender, and random enough not to appear elsewhere. By
   * them the receiver separates datagrams that the kernel has joined. Default 0: joined datagrams count as one.
   */
  readonly prefixBytes?: number | undefined;
}

/**
 * Receives a datagram, which anyone may have sent. `from` is the apparent sender; an IPv4 address has its usual form
 * even on a socket for IPv4 and IPv6. The receiver may keep `bytes`. An error that it throws is logged, and the
 * datagram is lost.
 */
export type DatagramReceiver = (bytes: Uint8Array, from: SocketAddress) => void;

/** Sends datagrams of another protocol from the port of an {@link Endpoint}. */
export interface DatagramChannel {
  /**
   * Sends a datagram, or drops it and counts it as `foreignDropped`. It is dropped when it is longer than `bytesMax`,
   * begins with a byte of 0x3f or more, cannot reach the address, goes to a host name that does not resolve, finds too
   * much waiting for the kernel, or comes after the endpoint was closed. Never throws. `bytes` must not be changed
   * afterwards.
   */
  send(bytes: Uint8Array, to: SocketAddress): void;
}

/** Whether a datagram with this first byte belongs to QUIC: a packet (from 0x40 on) or a fragment of one (0x3f). */
export function isQuicByte(firstByte: number): boolean {
  return firstByte >= 0x3f;
}

export interface ConnectTarget {
  readonly address: SocketAddress;
  /** The role whose certificate the peer must hold. */
  readonly role: NodeRole;
  /** The id in the certificate that the peer must hold; `undefined` accepts any node of the role. */
  readonly id?: NodeId | undefined;
  /** Whether to offer 0-RTT data if a session for this peer is stored. Default true. */
  readonly earlyData?: boolean | undefined;
}
