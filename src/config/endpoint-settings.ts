import { LIMITS } from '../base/index.js';
import { CONCURRENT_CALLS_DEFAULT, type CompressionSettings } from './schema/calls.js';
import type { Settings } from './schema/options.js';
import type { TransportSettings } from './schema/transport.js';

/**
 * The transport settings for the two sockets of a node. The classes control and data share the main socket, and bulk too when
 * `network.isolation` is `streams`: their windows and stream limits are added, and the shortest keep-alive interval applies.
 * Settings that a class does not have come from `transport`.
 */
export function endpointSettings(settings: Pick<Settings, 'transport' | 'network'>): {
  readonly main: TransportSettings;
  readonly bulk: TransportSettings;
} {
  const { transport, network } = settings;
  const { control, data, bulk } = network;
  const { longPackets } = transport;
  // One transfer may use the whole class window. The connection window is larger, so an unread transfer blocks no others.
  const bulkBytes = bulk.windowBytes === undefined ? undefined : Math.min(256 * MiB, 4 * bulk.windowBytes);
  const bulkStreamBytes = Math.floor((bulkBytes ?? 0) / 4);
  const forBulk = { ...transport, streamWindowBytes: bulkStreamBytes || transport.streamWindowBytes };
  const shared = network.isolation === 'streams' ? [control, data, bulk] : [control, data];
  const shares = (option: 'windowBytes' | 'streamsMax', defaults: readonly number[], max: number) =>
    sum(
      shared.map((limits) => limits[option]),
      defaults,
      max,
    );
  const withInternal = (streamsMax: number | undefined) => streamsMax && streamsMax + INTERNAL_STREAMS;
  return {
    main: withClass(network.isolation === 'streams' ? forBulk : transport, {
      windowBytes: shares('windowBytes', [2 * MiB, transport.connectionWindowBytes, 4 * MiB], 256 * MiB),
      streamsMax: withInternal(shares('streamsMax', [100, transport.streamsMax, 16], 100_000)),
      keepAliveMs: shortest(shared.map(({ keepAliveMs }) => keepAliveMs)),
    }),
    bulk: withClass(
      { ...forBulk, longPackets: longPackets === 'off' || longPackets === 'auto' ? longPackets : 'all' },
      {
        windowBytes: bulkBytes,
        streamsMax: withInternal(bulk.streamsMax),
        keepAliveMs: bulk.keepAliveMs,
      },
    ),
  };
}

/** How much memory the peers of a node may make it use, on a machine with `memoryBytes`. */
export function peerMemoryBytesMax({ network }: Pick<Settings, 'network'>, memoryBytes: number): number {
  return Math.max(192 * MiB, network.bufferMemoryShare * memoryBytes);
}

/**
 * How many unsent and partly received bytes all connections of a node may hold. Buffers are up to twice the size of
 * their content, and the heap grows by some tens of megabytes under load.
 */
export function bufferBytesMax(settings: Pick<Settings, 'network'>, memoryBytes: number): number {
  return Math.floor((peerMemoryBytesMax(settings, memoryBytes) - 64 * MiB) / 2);
}

/** The options for `ClassScheduler`, which divides the capacity of a connection between the traffic classes. */
export function schedulerSettings(settings: Pick<Settings, 'network'>) {
  const { control, data, bulk } = settings.network;
  return {
    controlReserveBytes: control.reserveBytes,
    streamQuantumBytes: data.quantumBytes,
    bulkQuantumBytes: bulk.quantumBytes,
  };
}

/** The default call timeout of each traffic class, which falls back to `rpc.timeoutMs`. */
export function classTimeoutsMs({ network, rpc }: Pick<Settings, 'network' | 'rpc'>): ByClass {
  return {
    control: network.control.timeoutMs ?? rpc.timeoutMs,
    data: network.data.timeoutMs ?? rpc.timeoutMs,
    bulk: network.bulk.timeoutMs ?? rpc.timeoutMs,
  };
}

/** The options for a node's channels to other nodes, except for their retries. */
export function channelSettings(
  settings: Pick<Settings, 'transport' | 'network' | 'rpc' | 'compression' | 'reconnect'>,
) {
  const { rpc, compression, reconnect } = settings;
  const { connectionAgeMsMax } = settings.transport;
  return {
    classTimeoutsMs: classTimeoutsMs(settings),
    messageBytesMax: rpc.messageBytesMax,
    lanes: rpc.lanes,
    compression: messageCompression(compression, compression.requests),
    reconnect,
    silenceMs: rpc.silenceMs,
    loadShedding: rpc.loadShedding,
    // A connection is replaced before the other side, which has the same settings, closes it.
    connectionAgeMsMax: connectionAgeMsMax === 0 ? Number.POSITIVE_INFINITY : connectionAgeMsMax,
    connectionStreamsMax: LIMITS.connectionStreamsMax / 2,
  };
}

/** Returns `undefined` if server streams count as calls: a lowered concurrency limit is meant for all work of the node. */
export function serverStreamsMaxOf({ rpc }: Pick<Settings, 'rpc'>): number | undefined {
  const { concurrentCallsMax, callsPerPeerMax = concurrentCallsMax / 4 } = rpc;
  const isLowered = Math.min(concurrentCallsMax, 4 * callsPerPeerMax) < CONCURRENT_CALLS_DEFAULT;
  return rpc.serverStreamsMax ?? (isLowered ? undefined : Math.max(24_000, concurrentCallsMax, 2 * callsPerPeerMax));
}

export function messageCompression(compression: CompressionSettings, aboveBytes: number): MessageCompression {
  return { algorithm: compression.algorithm, aboveBytes, streamsAboveBytes: compression.streams };
}

/** Messages of unary calls are compressed above `aboveBytes`, those of streaming calls above `streamsAboveBytes`. */
export interface MessageCompression {
  readonly algorithm: CompressionSettings['algorithm'];
  readonly aboveBytes: number;
  readonly streamsAboveBytes: number;
}

type ByClass = Readonly<Record<'control' | 'data' | 'bulk', number>>;

interface ClassLimits {
  readonly windowBytes?: number | undefined;
  readonly streamsMax?: number | undefined;
  readonly keepAliveMs?: number | undefined;
}

function withClass(transport: TransportSettings, limits: ClassLimits): TransportSettings {
  const connectionWindowBytes = limits.windowBytes ?? transport.connectionWindowBytes;
  return {
    ...transport,
    connectionWindowBytes,
    streamWindowBytes: Math.min(transport.streamWindowBytes, connectionWindowBytes),
    streamsMax: limits.streamsMax ?? transport.streamsMax,
    keepAliveMs: limits.keepAliveMs ?? transport.keepAliveMs,
  };
}

/** The sum of settings, at most `max`. A missing one is replaced by its default; `undefined` when all are missing. */
function sum(values: readonly (number | undefined)[], defaults: readonly number[], max: number): number | undefined {
  if (values.every((value) => value === undefined)) return undefined;
  return Math.min(
    max,
    values.reduce<number>((total, value, index) => total + (value ?? defaults[index] ?? 0), 0),
  );
}

/** The shortest given interval. 0 means "off", and is returned only if all given intervals are 0. */
function shortest(given: readonly (number | undefined)[]): number | undefined {
  const intervals = given.filter((interval) => interval !== undefined);
  const on = intervals.filter((interval) => interval > 0);
  return on.length > 0 ? Math.min(...on) : intervals[0];
}

const MiB = 2 ** 20;
/** Streams for the lanes of a connection and for internal calls. They count towards no traffic class. */
const INTERNAL_STREAMS = 32;
