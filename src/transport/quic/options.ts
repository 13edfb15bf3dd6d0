/**
 * Options for a node's QUIC connections. `OPTION_DOCS` has each option's default, range and trade-offs.
 *
 * Mutual TLS 1.3 is always on. The cipher is not configurable: BoringSSL uses AES-128-GCM if the CPU has AES
 * instructions, and ChaCha20-Poly1305 otherwise.
 */
export interface TransportOptions {
  /** The QUIC implementation. `auto`, the default, prefers Flotilla's addon to `@matrixai/quic`. */
  readonly engine?: 'auto' | 'addon' | 'matrixai';
  /**
   * The algorithm that limits the data in flight, to protect the network and the peer's socket buffer. `bbr` is BBRv2
   * with the addon. `auto` is `bbr` for transfers and replication from an RTT of 10 ms, and otherwise `cubic`.
   */
  readonly congestionControl: 'auto' | 'cubic' | 'reno' | 'bbr';
  /** Idle time in milliseconds after which a connection is closed. The smaller value of the two sides applies. */
  readonly idleTimeoutMs: number;
  /**
   * Idle time in milliseconds after which the initiating side sends a keep-alive, so that neither the idle timeout nor
   * a NAT ends a healthy connection. Must be below `idleTimeoutMs`; 0 disables it.
   */
  readonly keepAliveMs: number;
  /**
   * Maximum duration of a handshake in milliseconds. On a server, it limits how long an unauthenticated peer occupies
   * one of the `halfOpenMax` slots.
   */
  readonly handshakeTimeoutMs: number;
  /**
   * Maximum UDP payload of an outgoing datagram. `'auto'` means 65,507 bytes over loopback (65,488 with IPv6) and 1,350
   * elsewhere. A number applies to all paths, and should be the MTU minus 28 (IPv4) or 48 (IPv6). A connection whose
   * path MTU is lower finds a smaller size.
   */
  readonly datagramBytesMax: 'auto' | number;
  /**
   * Bytes that a peer may send on one connection before this node has read them, and thus the memory that a connection
   * may need for received data. A value below the bandwidth-delay product limits throughput.
   */
  readonly connectionWindowBytes: number;
  /** Bytes that a peer may send on one stream before this node has read them; at most `connectionWindowBytes`. */
  readonly streamWindowBytes: number;
  /** Maximum number of concurrent streams that a peer may open, for bidirectional and unidirectional streams each. */
  readonly streamsMax: number;
  /**
   * The size of the socket's receive and send buffers, in bytes. 0 keeps the system default. The kernel may grant less
   * (on Linux, `net.core.rmem_max`); see `DatagramSocket.buffers`.
   */
  readonly socketBufferBytes: number;
  /** Whether to use UDP GSO and GRO where available. They greatly reduce the CPU time of traffic between hosts. */
  readonly segmentation: boolean;
  /**
   * Which connections use long packets: packets of up to 16 KB, sent as several datagrams.
   *
   * - `all`: connections between private addresses, if both sides have this value and `segmentation`.
   * - `directors`: a director requests them only from directors, and grants them to any peer that requests them.
   * - `bulk`: a node passes `all` to its bulk endpoint. An endpoint treats this value as `off`.
   * - `auto`: `off` with the addon. With `@matrixai/quic` it is `bulk`, or `all` on a bulk endpoint. In addition,
   *   a client requests them while its connection to a worker is busy, and a worker grants them.
   */
  readonly longPackets: 'auto' | 'off' | 'bulk' | 'directors' | 'all';
  /**
   * During a transfer, forces a young-generation garbage collection whenever buffer memory has grown by this many
   * bytes. 0 leaves that to V8.
   */
  readonly collectAfterBytes: number;
  /** Maximum number of concurrent inbound handshakes. Further attempts are dropped without a response. */
  readonly halfOpenMax: number;
  /**
   * Above this many concurrent inbound handshakes, a new client must first validate its address with a Retry, which
   * costs one more round trip. 0 means always; `halfOpenMax` or more means never.
   */
  readonly retryAboveHalfOpen: number;
  /**
   * Maximum number of connections of the endpoint, inbound and outbound together. Received data may need this number
   * times `connectionWindowBytes` of memory. Unauthenticated peers never get more than `halfOpenMax` connections.
   */
  readonly connectionsMax: number;
  /** Whether to accept and offer 0-RTT data. It can be replayed, so RPC uses it only for idempotent methods. */
  readonly earlyData: boolean;
  /**
   * The age in milliseconds by which clients replace a connection. The accepting side then asks them to, through
   * `onWornOut`. 0 means never.
   */
  readonly connectionAgeMsMax: number;
  /** The interval in milliseconds at which open connections are checked for expired and denied certificates. */
  readonly certificateCheckMs: number;
}
