import type { Clock, Logger, NodeId, NodeRole, Random } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { AccessPolicy } from '../access-policy.js';
import type { ServerInterceptor } from '../interceptor.js';
import type { BackgroundCompressor, CompressionPolicy } from '../messages/payload.js';
import type { CallContext, Implementation } from '../service.js';

export interface ServerLimits {
  /** Calls in progress on the whole server; beyond it calls are refused with `OVERLOADED`. */
  readonly concurrentCallsMax: number;
  /** Calls of one traffic class in progress, within `concurrentCallsMax`. A class that is missing has no limit of its own. */
  readonly classCallsMax: Readonly<Partial<Record<TrafficClass, number>>>;
  /** Users' calls of one traffic class that may have a stream of their own at once, on each connection. */
  readonly classStreamsMax: Readonly<Partial<Record<TrafficClass, number>>>;
  /** Calls in progress from the holder of one certificate, so that one client cannot take all of the above. */
  readonly callsPerPeerMax: number;
  /**
   * Maximum number of users' in-flight calls on one connection. Default: no limit.
   *
   * @deprecated Use `callsPerPeerMax`, which a client cannot evade by opening more connections.
   */
  readonly connectionCallsMax?: number | undefined;
  /**
   * Connections of the holder of one certificate, bulk ones included; further ones are closed with `EXCESSIVE_LOAD`.
   * Smaller: one client leaves more of the transport's `connectionsMax` to others. Larger: more processes may share a
   * certificate.
   */
  readonly connectionsPerPeerMax: number;
  /** Length of the longest message that is accepted, after decompression. */
  readonly messageBytesMax: number;
  /** How long the caller of a call that was refused with `OVERLOADED` should wait, in milliseconds. */
  readonly retryAfterMs: number;
  /** How long to wait for the hello of a connection and the head of a stream, in milliseconds. Then it is closed. */
  readonly helloTimeoutMs: number;
}

export interface ServerOptions {
  readonly identity: { readonly id: NodeId; readonly role: NodeRole };
  readonly services: readonly Implementation[];
  readonly clock: Clock;
  /** @deprecated The server needs no random numbers. */
  readonly random?: Random | undefined;
  readonly logger: Logger;
  readonly limits: ServerLimits;
  /** What peers may do. Default: everything, which suits servers without a cluster. */
  readonly access?: AccessPolicy | undefined;
  readonly interceptors?: readonly ServerInterceptor[] | undefined;
  /** Makes `context.client` for the handler of a call. Servers without a cluster have none. */
  readonly clientFor?: ((context: CallContext) => CallContext['client']) | undefined;
  /** The port of the bulk endpoint, told to clients in the hello. */
  readonly bulkPort?: (() => number | undefined) | undefined;
  /** How replies are compressed, for clients that support it. A function chooses it for each method. */
  readonly compression: CompressionPolicy | ((method: string) => CompressionPolicy);
  /** Returns what counts the running handlers of a user's method, for the watchdog thread. Default: nothing does. */
  readonly runningOf?: ((method: string) => { count(by: 1 | -1): void } | undefined) | undefined;
  /** Default: no limit. */
  readonly requestMemory?: RequestMemory | undefined;
  /** Compresses long replies of unary calls in the background. Without it, the event loop does nothing else meanwhile. */
  readonly compressor?: Pick<BackgroundCompressor, 'accepts' | 'compress'> | undefined;
}

/** The memory of a node for messages whose calls are in progress. Peers are told apart by their certificates. */
export interface RequestMemory {
  /** Returns false when there is none left for the peer. */
  take(fingerprint: string, bytes: number): boolean;
  give(fingerprint: string, bytes: number): void;
}

/** Counters since the server was created. The object is updated in place. */
export interface ServerCounters {
  callsStarted: number;
  /** The three parts of `callsStarted`, by traffic class. */
  controlCallsStarted: number;
  dataCallsStarted: number;
  bulkCallsStarted: number;
  callsSucceeded: number;
  callsFailed: number;
  /** The three parts of `callsFailed`, by traffic class. */
  controlCallsFailed: number;
  dataCallsFailed: number;
  bulkCallsFailed: number;
  callsCancelled: number;
  refusedOverload: number;
  refusedDraining: number;
  refusedEarlyData: number;
  refusedUnknownMethod: number;
  refusedUndecodable: number;
  /** Calls for which the peer had no right. */
  refusedForbidden: number;
  /** Connections closed because their certificate had `connectionsPerPeerMax` already. */
  refusedConnections: number;
  /** Connections closed because the peer broke the protocol. */
  violations: number;
}
