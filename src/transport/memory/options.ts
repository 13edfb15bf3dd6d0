import type { Clock, Random, SocketAddress } from '../../base/index.js';
import type { SendSchedulerFactory } from '../send-scheduler.js';

export interface MemoryNetworkOptions {
  /** A real or simulated clock. With a simulated one, everything runs in virtual time and is reproducible. */
  readonly clock: Clock;
  readonly random: Random;
  /** Creates the send scheduler for each side of a connection (`ClassScheduler`). */
  readonly scheduler: SendSchedulerFactory;
  /** The delay of each packet in milliseconds. With 0, it arrives in the next event-loop iteration. */
  readonly latencyMs: number;
  /**
   * Returns an extra delay for one packet in milliseconds, for example to model a retransmission or a router's
   * queue. The packets of a connection still arrive in order, unless `independentStreams` is set. Default: none.
   */
  readonly extraDelayMs?: ((from: SocketAddress, to: SocketAddress, bytes?: number) => number) | undefined;
  /** Whether a delayed packet blocks only its own stream, as in QUIC, and not its connection. Default: false. */
  readonly independentStreams?: boolean | undefined;
  /**
   * Returns the delay in milliseconds from the end of a partition until the held packets are retransmitted. QUIC backs
   * off exponentially, so this can be as long as they were held. Default: 0.
   */
  readonly resendDelayMs?: ((heldMs: number) => number) | undefined;
  /**
   * Whether a connection to an unused port fails immediately. Otherwise it fails after `handshakeTimeoutMs`, as in a
   * network that drops packets silently. Default: true.
   */
  readonly refusesUnusedPorts?: boolean | undefined;
  /**
   * Whether a listening endpoint sends stateless resets for the connections of a killed predecessor. Without them,
   * clients have to time out. Default: true.
   */
  readonly resets?: boolean | undefined;
  /** Returns the current address of a host, like DNS. Default: names are addresses. */
  readonly resolve?: ((host: string) => string) | undefined;
  /** How many bytes of stream data a connection may have in flight, like the congestion window of QUIC. */
  readonly windowBytes: number;
  /**
   * How many bytes of one stream may be in flight or unread. The receiver buffers them while it is paused. A larger
   * value lets the sender run further ahead.
   */
  readonly streamWindowBytes: number;
  /** Maximum number of concurrent streams of each kind that one side may open. */
  readonly streamsMax: number;
  /** A connection ends after this many milliseconds without a packet from the peer. */
  readonly idleTimeoutMs: number;
  /** Maximum duration of a handshake in milliseconds. */
  readonly handshakeTimeoutMs: number;
  /** The fraction of datagrams of another protocol (`Endpoint.datagrams`) that is lost, from 0 to 1. */
  readonly datagramLossRate: number;
  /** The fraction of those datagrams that arrives twice, from 0 to 1. Default: 0. */
  readonly datagramDuplicateRate?: number | undefined;
  /** Implements `Stream.isTurnOver`. Default: always false, because virtual time does not pass while a handler runs. */
  readonly isTurnOver?: (() => boolean) | undefined;
  /** Whether clients offer 0-RTT data when they resume. */
  readonly earlyData: boolean;
}
