import type { Clock, Logger, NodeId, NodeRole, Random } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { AccessPolicy } from '../access-policy.js';
import type { ServerInterceptor } from '../interceptor.js';
import type { BackgroundCompressor, CompressionPolicy } from '../messages/payload.js';
import type { CallContext, Implementation } from '../service.js';
import type { Hello } from '../wire/hello.js';

export interface ServerLimits {
  /** Maximum number of in-flight calls on the server. Further calls are rejected with `OVERLOADED`. */
  readonly concurrentCallsMax: number;
  /**
   * Maximum number of in-flight calls per traffic class, within `concurrentCallsMax`. A missing class has no separate
   * limit.
   */
  readonly classCallsMax: Readonly<Partial<Record<TrafficClass, number>>>;
  /** Maximum number of concurrent application calls with a dedicated stream, per traffic class and connection. */
  readonly classStreamsMax: Readonly<Partial<Record<TrafficClass, number>>>;
  /** Maximum number of in-flight calls per certificate, so that one client cannot take all slots. */
  readonly callsPerPeerMax: number;
  /**
   * Maximum number of open server streams of application services, of which one certificate gets half. Without it, they count
   * as calls.
   */
  readonly serverStreamsMax?: number | undefined;
  /** Whether the backlog sheds the calls of methods that do not set `loadShedding` themselves. Default true. */
  readonly loadShedding?: boolean | undefined;
  /** The option `rpc.propagateHeaders`. @internal */
  readonly propagateHeaders?: readonly string[] | undefined;
  /**
   * Maximum number of connections per certificate, including bulk ones. Further ones are closed with `EXCESSIVE_LOAD`.
   * A smaller value leaves more of the transport's `connectionsMax` to other clients, and a larger one lets more
   * processes share a certificate.
   */
  readonly connectionsPerPeerMax: number;
  /** Maximum size of a received message, after decompression. */
  readonly messageBytesMax: number;
  /** How long the caller of a call that was rejected with `OVERLOADED` should wait, in milliseconds. */
  readonly retryAfterMs: number;
  /** How long to wait for the hello of a connection and the head of a stream, in milliseconds. Then it is closed. */
  readonly helloTimeoutMs: number;
}

export interface ServerOptions {
  readonly identity: { readonly id: NodeId; readonly role: NodeRole };
  readonly services: readonly Implementation[];
  readonly clock: Clock;
  /** For the ids of failures. Default: the operating system's generator. */
  readonly random?: Random | undefined;
  readonly logger: Logger;
  readonly limits: ServerLimits;
  /** What peers may do. Default: everything, which suits servers without a cluster. */
  readonly access?: AccessPolicy | undefined;
  readonly interceptors?: readonly ServerInterceptor[] | undefined;
  /** Creates `context.client` for the handler of a call. Servers without a cluster have none. @internal */
  readonly clientFor?: ((context: CallContext) => CallContext['client']) | undefined;
  /** The port of the bulk endpoint, advertised to clients in the hello. */
  readonly bulkPort?: (() => number | undefined) | undefined;
  /** Whether a hello is meant for a worker of another cluster, which has had this address. Default: never. @internal */
  readonly isMisdirected?: ((hello: Hello) => boolean) | undefined;
  /** How replies are compressed, for clients that support it. A function chooses it for each method. */
  readonly compression: CompressionPolicy | ((method: string) => CompressionPolicy);
  /** Returns the counter of an application method's running handlers, for the watchdog thread. Default: none. @internal */
  readonly runningOf?: ((method: string) => { count(by: 1 | -1): void } | undefined) | undefined;
  /** Default: no limit. @internal */
  readonly requestMemory?: RequestMemory | undefined;
  /** Compresses large unary replies in the background. Without it, compression blocks the event loop. @internal */
  readonly compressor?: Pick<BackgroundCompressor, 'accepts' | 'compress'> | undefined;
}

/** A node's memory budget for the messages of in-flight calls. Peers are identified by their certificates. */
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
  /** Calls that did not start because their deadline had passed, or was too close in an overload. */
  callsShed: number;
  refusedOverload: number;
  refusedDraining: number;
  /** Calls that arrived while the worker was not ready. */
  refusedUnready: number;
  refusedEarlyData: number;
  refusedUnknownMethod: number;
  refusedUndecodable: number;
  /** Calls for which the peer lacked the permission. */
  refusedForbidden: number;
  /** Connections closed because their certificate had `connectionsPerPeerMax` already. */
  refusedConnections: number;
  /** Connections closed because the peer violated the protocol. */
  violations: number;
}
