/**
 * How a node's QUIC connections behave. `OPTION_DOCS` has the default and the range of each option, and what a larger
 * and a smaller value cost.
 *
 * TLS 1.3 with certificates on both sides is always on. The cipher cannot be chosen: BoringSSL uses AES-128-GCM if the
 * processor has AES instructions, and ChaCha20-Poly1305 otherwise.
 */
export interface TransportOptions {
  /** The implementation of QUIC. `auto`, the default, prefers Flotilla's own addon to `@matrixai/quic`. */
  readonly engine?: 'auto' | 'addon' | 'matrixai';
  /** The algorithm that limits how much is in flight. It protects the network and the socket buffer of the peer. `bbr` is BBRv2 with the addon. */
  readonly congestionControl: 'cubic' | 'reno' | 'bbr';
  /** Silence in milliseconds after which a connection is closed. The smaller value of the two sides applies. */
  readonly idleTimeoutMs: number;
  /**
   * Silence in milliseconds after which the side that made the connection sends a packet that the other must answer. So
   * neither the idle timeout nor a NAT ends a healthy connection. Must be below `idleTimeoutMs`; 0 turns it off.
   */
  readonly keepAliveMs: number;
  /**
   * The longest handshake in milliseconds. On a server it limits how long a stranger occupies one of `halfOpenMax`
   * places.
   */
  readonly handshakeTimeoutMs: number;
  /**
   * The largest payload of a datagram that is sent. `'auto'` means 65,507 bytes over loopback (65,488 with IPv6) and
   * 1,350 elsewhere. A number applies to all paths. It should be the MTU less 28 (IPv4) or 48 (IPv6).
   * A connection whose path carries less finds a smaller size.
   */
  readonly datagramBytesMax: 'auto' | number;
  /**
   * Bytes that a peer may send on one connection before this node has read them. So much memory one connection may need
   * for received data. A value below bandwidth times round-trip time limits throughput.
   */
  readonly connectionWindowBytes: number;
  /** Bytes that a peer may send on one stream before this node has read them; at most `connectionWindowBytes`. */
  readonly streamWindowBytes: number;
  /** How many bidirectional streams a peer may have open at once, and how many unidirectional ones. */
  readonly streamsMax: number;
  /**
   * The size of the socket's receive buffer and of its send buffer, in bytes. 0 leaves the default of the system. The
   * kernel may grant less (on Linux `net.core.rmem_max`); see `DatagramSocket.buffers`.
   */
  readonly socketBufferBytes: number;
  /** Whether to let the kernel cut and join datagrams, if it can. It saves much processor time between machines. */
  readonly segmentation: boolean;
  /**
   * With `all`, connections with private addresses send packets of up to 16 KB in several datagrams, if both sides have this value and
   * segmentation. With `directors`, a director asks for them only from directors, and grants them to whoever asks.
   * `bulk` is for nodes, which then give `all` to their endpoint for bulk; an endpoint takes it as `off`.
   * `auto` is `off` with the addon. With `@matrixai/quic` it is `directors`, and `all` on an endpoint for bulk.
   */
  readonly longPackets: 'auto' | 'off' | 'bulk' | 'directors' | 'all';
  /** During a transfer, the young generation of the heap is collected when buffers have grown by so many bytes. 0 leaves that to V8. */
  readonly collectAfterBytes: number;
  /** How many accepted connections may be in their handshake. Further ones are refused without an answer. */
  readonly halfOpenMax: number;
  /**
   * If more accepted connections than this are in their handshake, a new client has to prove its address first, with a
   * Retry packet that costs one more round trip. 0 demands it always, a value of `halfOpenMax` or more never.
   */
  readonly retryAboveHalfOpen: number;
  /**
   * How many connections the endpoint may have, accepted and made ones together. Received data may need this number
   * times `connectionWindowBytes` of memory. Peers without a certificate never get more than `halfOpenMax` connections.
   */
  readonly connectionsMax: number;
  /**
   * Whether to accept and offer 0-RTT data. It can be replayed, so RPC sends only calls of idempotent methods with it.
   */
  readonly earlyData: boolean;
  /**
   * The age in milliseconds by which clients replace a connection. The accepting side closes it with `GOING_AWAY` when
   * it is a tenth older. 0 means never.
   */
  readonly connectionAgeMsMax: number;
  /** The interval in milliseconds at which the certificates of open connections are checked for expiry and denial. */
  readonly certificateCheckMs: number;
}
