import type { Clock, Logger, NodeId, NodeRole, Random } from '../../base/index.js';
import type { ConnectTarget, Endpoint, StreamEndpoint, TrafficClass } from '../../transport/index.js';
import type { ChannelTarget } from '../caller.js';
import type { ClientInterceptor } from '../interceptor.js';
import type { CompressionPolicy } from '../messages/payload.js';
import type { BackoffOptions, RetryBudget } from '../retry.js';
import type { CallCount } from './call.js';
import type { Dialer } from './dialer.js';

/**
 * How failed calls are retried. A call is retried only if its method is idempotent or it was certainly not executed.
 */
export interface RetryOptions {
  /** Maximum number of attempts, including the first. 1 disables retries. */
  readonly attemptsMax: number;
  readonly backoff: BackoffOptions;
  /** Limits the retries of everything that shares it. */
  readonly budget: RetryBudget;
}

export interface ChannelOptions {
  /** Opens the connections. */
  readonly endpoint: Endpoint;
  /**
   * A second socket for bulk traffic. Without it, bulk streams use the main connection, where all other traffic has
   * priority.
   */
  readonly bulkEndpoint?: StreamEndpoint | undefined;
  readonly target: ConnectTarget & Omit<ChannelTarget, keyof ConnectTarget>;
  /** Returns all IP addresses of a name, which the channel then tries. Without it, the endpoint gets the host as it is. */
  readonly resolve?: ((name: string) => Promise<readonly string[]>) | undefined;
  readonly identity: { readonly id: NodeId; readonly role: NodeRole };
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * The default timeout of unary and client-streaming calls in milliseconds, by their `priority`; 0 for none. Calls
   * without a priority have that of `data`.
   */
  readonly classTimeoutsMs: Readonly<Record<TrafficClass, number>>;
  /** Maximum size of a received message, after decompression. */
  readonly messageBytesMax: number;
  /** How requests are compressed. Calls with `compress: true` are always compressed. */
  readonly compression: CompressionPolicy;
  /** The number of data lanes. With more lanes, a lost packet delays fewer calls. Fewer lanes save a little memory. */
  readonly lanes: number;
  readonly reconnect: BackoffOptions;
  /** The dialer that all channels of a node share. Default: the channel dials independently. @internal */
  readonly dialer?: Dialer | undefined;
  /**
   * Time without packets, in milliseconds, after which the outstanding calls to a peer fail. A larger value lets calls
   * survive longer pauses of the peer's process, and a smaller one fails them sooner when it is dead.
   */
  readonly silenceMs: number;
  readonly retry: RetryOptions;
  /** Whether large requests are shed when they saturate the connection, unless their method decides that. Default true. */
  readonly loadShedding?: boolean | undefined;
  /**
   * The age at which a connection is replaced. New calls use the new connection, and the old one is closed after its
   * last call. This limits the impact of a bug in the QUIC library or of an old certificate. `Infinity` for no limit.
   */
  readonly connectionAgeMsMax: number;
  /**
   * The number of calls with their own stream after which a connection is replaced in the same way. The server closes a
   * connection at `LIMITS.connectionStreamsMax`.
   */
  readonly connectionStreamsMax: number;
  /**
   * Counts the calls of all channels of a client, which decides when requests are flushed. Default: each connection
   * counts its own.
   * @internal
   */
  readonly allCalls?: CallCount | undefined;
  readonly interceptors?: readonly ClientInterceptor[] | undefined;
}
