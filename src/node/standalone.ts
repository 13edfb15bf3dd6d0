/**
 * The components of a node, for programs that use them without a cluster. Unset options have the same defaults as in a
 * cluster.
 */
import { FlotillaError, OPTION, OptionReader, type PeerIdentity, parseSize, SIZE_FORMS } from '../base/index.js';
import {
  bufferBytesMax,
  CONNECTIONS_PER_PEER,
  channelSettings,
  definedOnly,
  parseOptions,
  parseTransportOptions,
  replyCompression,
  schedulerSettings,
  serverLimits,
  withoutCompatibility,
} from '../config/index.js';
import {
  type BackoffOptions,
  type ChannelOptions as CompleteChannelOptions,
  RpcChannel as CompleteRpcChannel,
  RpcServer as CompleteRpcServer,
  type ServerOptions as CompleteServerOptions,
  type CompressionPolicy,
  RetryBudget,
  type RetryOptions,
  type ServerLimits,
} from '../rpc/index.js';
import { resolveHost, systemHeap, systemMemoryBytes } from '../system/index.js';
import {
  BufferBudget,
  type NodeEndpoint,
  type SchedulerOptions,
  type StreamEndpoint,
  type TrafficClass,
  TrafficClassScheduler,
} from '../transport/index.js';
import {
  type QuicEndpointOptions as CompleteQuicEndpointOptions,
  type TransportOptions as CompleteTransportOptions,
  createQuicEndpoint as createCompleteQuicEndpoint,
} from '../transport/quic/index.js';
import { openEndpoint } from './open-endpoint.js';

export type TransportOptions = Partial<CompleteTransportOptions>;

export interface QuicEndpointOptions
  extends Omit<CompleteQuicEndpointOptions, 'transport' | 'buffers' | 'peerCosts' | 'lastLossMs'> {
  readonly transport?: TransportOptions | undefined;
  /** Default: all endpoints of the process share one. @internal */
  readonly buffers?: BufferBudget | undefined;
  /** @internal */
  readonly peerCosts?: CompleteQuicEndpointOptions['peerCosts'];
}

interface StandaloneEndpoint extends NodeEndpoint {
  readonly identity: PeerIdentity;
  /** Reloads the certificate files, and returns whether anything changed. */
  reloadTls(): Promise<boolean>;
}

/**
 * Binds a UDP socket and creates an endpoint on it.
 *
 * @throws FlotillaError `NATIVE_UNAVAILABLE`, `CERT_MISSING`, `CERT_INVALID`, `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`,
 *   `OPTION_INVALID`
 */
export async function createQuicEndpoint(options: QuicEndpointOptions): Promise<StandaloneEndpoint> {
  const transport = parseTransportOptions(options.transport);
  return await createCompleteQuicEndpoint({ ...options, transport, buffers: options.buffers ?? BUFFERS });
}

export interface EndpointOptions extends Omit<QuicEndpointOptions, 'transport'> {
  readonly transport?: (TransportOptions & { readonly protocol?: 'auto' | 'quic' | 'tcp' }) | undefined;
}

/**
 * Creates an endpoint like a node's: it prefers QUIC, and falls back to TLS over TCP on the same port number.
 *
 * @throws FlotillaError as {@link createQuicEndpoint}; `NATIVE_UNAVAILABLE` only if `transport` requires QUIC or names
 *   an engine
 */
export async function createEndpoint(options: EndpointOptions): Promise<StandaloneEndpoint> {
  const transport = parseTransportOptions(options.transport);
  return (await openEndpoint({ ...options, transport, buffers: options.buffers ?? BUFFERS, accepts: true })).endpoint;
}

/** The send scheduler of one connection. */
export class ClassScheduler extends TrafficClassScheduler {
  /** @throws FlotillaError `OPTION_INVALID` */
  constructor(options?: Partial<SchedulerOptions>) {
    super(options === undefined ? SCHEDULING : schedulerOptions(options));
  }
}

export interface ChannelOptions
  extends Pick<
    CompleteChannelOptions,
    'endpoint' | 'target' | 'identity' | 'clock' | 'random' | 'logger' | 'interceptors' | 'loadShedding'
  > {
  /** A second endpoint for bulk traffic. Without it, bulk streams share the connection at the lowest priority. */
  readonly bulkEndpoint?: StreamEndpoint | undefined;
  /** Default timeout of unary and client-streaming calls, in milliseconds; 0 for none. */
  readonly timeoutMs?: number | undefined;
  /** Default timeouts by `priority` (`data` for calls without one). Default: `timeoutMs`. */
  readonly classTimeoutsMs?: Partial<Record<TrafficClass, number>> | undefined;
  /** Maximum size of a received message, after decompression. */
  readonly messageBytesMax?: number | undefined;
  /** Default: only calls with `compress: true` are compressed. */
  readonly compression?: Partial<CompressionPolicy> | undefined;
  /** Number of data lanes. More lanes limit head-of-line blocking after packet loss; fewer save a little memory. */
  readonly lanes?: number | undefined;
  readonly reconnect?: BackoffOptions | undefined;
  /** Time without packets, while a reply is outstanding, after which the peer is considered lost. */
  readonly silenceMs?: number | undefined;
  /** Each channel has its own retry budget, unless one is given. */
  readonly retry?: Partial<RetryOptions> | undefined;
  /** Age after which the connection is replaced, without losing calls. */
  readonly connectionAgeMsMax?: number | undefined;
  /** Number of calls on dedicated streams after which the connection is replaced in the same way. QUIC has a limit of 3,000. */
  readonly connectionStreamsMax?: number | undefined;
}

/** A channel to one node. Its methods are inherited from the base class. */
export class RpcChannel extends CompleteRpcChannel {
  constructor(options: ChannelOptions) {
    super(channelOptions(options));
  }
}

export interface ServerOptions extends Omit<CompleteServerOptions, 'limits' | 'compression'> {
  readonly limits?: Partial<ServerLimits> | undefined;
  /** Compression of replies. Default: none. */
  readonly compression?: Partial<CompressionPolicy> | undefined;
}

/**
 * Serves methods on accepted connections: pass `(connection) => server.accept(connection)` to an endpoint's `listen`.
 */
export class RpcServer extends CompleteRpcServer {
  /** @throws FlotillaError `SERVICE_INVALID` when two services define the same method */
  constructor(options: ServerOptions) {
    withoutCompatibility(options);
    const defaults = serverLimits(SETTINGS);
    // A standalone server does not know the `connectionsMax` of its endpoints, so it takes the smallest default.
    const limits = { ...defaults, connectionsPerPeerMax: CONNECTIONS_PER_PEER.min, ...options.limits };
    super({ ...options, limits, compression: compressionPolicy(REPLIES, options.compression) });
  }
}

/** Unlike the `network` options of a node, these may have any size with which the scheduler works. */
function schedulerOptions(given: Partial<SchedulerOptions>): SchedulerOptions {
  const read = (name: keyof SchedulerOptions, min: number): number => {
    const value = given[name] ?? SCHEDULING[name];
    const bytes = parseSize(value);
    if (bytes >= min) return bytes;
    throw new FlotillaError(
      'OPTION_INVALID',
      `${name} is ${value}; it must be a whole number of bytes, ${min} or more`,
    );
  };
  return {
    controlReserveBytes: read('controlReserveBytes', 0),
    streamQuantumBytes: read('streamQuantumBytes', 1),
    bulkQuantumBytes: read('bulkQuantumBytes', 1),
  };
}

function channelOptions(options: ChannelOptions): CompleteChannelOptions {
  withoutCompatibility(options);
  const given = CHANNEL_OPTIONS.read(options);
  const { timeoutMs } = given;
  const timeouts = timeoutMs === undefined ? CHANNEL.classTimeoutsMs : sameForAll(timeoutMs);
  const { attemptsMax, backoff, budget } = SETTINGS.retry;
  return {
    ...given,
    loadShedding: given.loadShedding ?? CHANNEL.loadShedding,
    // An endpoint without a kernel socket, such as an in-memory one, uses host names that DNS cannot resolve.
    resolve: given.endpoint.segmentation === undefined ? undefined : resolveHost,
    classTimeoutsMs: { ...timeouts, ...definedOnly(CLASS_TIMEOUTS.read(given.classTimeoutsMs)) },
    messageBytesMax: given.messageBytesMax ?? CHANNEL.messageBytesMax,
    compression: compressionPolicy(CHANNEL.compression, given.compression),
    lanes: given.lanes ?? CHANNEL.lanes,
    reconnect: given.reconnect ?? CHANNEL.reconnect,
    silenceMs: given.silenceMs ?? CHANNEL.silenceMs,
    retry: { attemptsMax, backoff, budget: new RetryBudget(budget), ...given.retry },
    connectionAgeMsMax: given.connectionAgeMsMax ?? CHANNEL.connectionAgeMsMax,
    connectionStreamsMax: given.connectionStreamsMax ?? CHANNEL.connectionStreamsMax,
  };
}

function sameForAll(timeoutMs: number): Record<TrafficClass, number> {
  return { control: timeoutMs, data: timeoutMs, bulk: timeoutMs };
}

/** Stream messages are compressed like unary ones, unless `given` overrides that. */
function compressionPolicy(defaults: CompressionPolicy, given: Partial<CompressionPolicy> = {}): CompressionPolicy {
  const { algorithm = defaults.algorithm, aboveBytes = defaults.aboveBytes, streamsAboveBytes = aboveBytes } = given;
  return { algorithm, aboveBytes, streamsAboveBytes };
}

const CHANNEL_OPTIONS = new OptionReader('OPTION_INVALID', {
  timeoutMs: OPTION.duration,
  silenceMs: OPTION.duration,
  connectionAgeMsMax: OPTION.duration,
  messageBytesMax: {
    expected: SIZE_FORMS,
    parse: (value) => (typeof value === 'number' ? value : parseSize(value) || undefined),
  },
});
const CLASS_TIMEOUTS = new OptionReader('OPTION_INVALID', {
  control: OPTION.duration,
  data: OPTION.duration,
  bulk: OPTION.duration,
});
/** The environment variables for the protocol and the engine are left to the endpoints. */
const SETTINGS = parseOptions({ transport: { protocol: 'auto', engine: 'auto' } });
const BUFFERS = new BufferBudget(bufferBytesMax(SETTINGS, systemMemoryBytes()), systemHeap());
const SCHEDULING = schedulerSettings(SETTINGS);
const CHANNEL = channelSettings(SETTINGS);
const REPLIES = replyCompression(SETTINGS);
