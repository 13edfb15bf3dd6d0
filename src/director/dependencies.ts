import { formatAddress, isWildcard, parseAddress, type SocketAddress } from '../base/index.js';
import { NodeClient } from '../client/index.js';
import {
  type BackoffSettings,
  bufferBytesMax,
  directorCompression,
  type MetadataSettings,
  optionWarnings,
  serverLimits,
} from '../config/index.js';
import type { EtcdGatewayOptions, EtcdHost } from '../etcd/index.js';
import { KvMachine, type MemoryBudget } from '../metadata/index.js';
import {
  type AuditEntry,
  channelOpener,
  channelPool,
  checkAdvertisedAddress,
  type NodeRuntime,
  VERSION,
} from '../node/index.js';
import type { Implementation, ServerInterceptor, ServerLimits, ServerOptions } from '../rpc/index.js';
import { heapBytesMax, systemCrc32, systemMemoryBytes } from '../system/index.js';
import { parsePeers } from './bootstrap/peers.js';
import type { ClusterRuntimeDependencies } from './cluster-runtime.js';
import { ResumptionState } from './keys/resumption-state.js';
import { type CheckedDirectorOptions, type DirectorOptions, ETCD_BUFFER_SHARE } from './options.js';
import type { DirectorStorage } from './storage.js';

/** The components of a director. Its sockets and storage are already open. */
export interface DirectorDependencies
  extends Omit<
    ClusterRuntimeDependencies,
    'access' | 'cluster' | 'isNew' | 'memory' | 'startedAtMs' | 'watchers' | 'ending' | 'onFailed' | 'onRemoved'
  > {
  /** Whether a bootstrap may replace a lost data directory, and no peer can be asked about that. */
  readonly mayHaveLostData: boolean;
  /** Where the audit log goes. Default: to the logger. */
  readonly audit?: ((entry: AuditEntry) => void) | undefined;
  /** The listen address and TLS options for etcd clients. */
  readonly etcd?:
    | (Pick<EtcdGatewayOptions, 'listen' | 'httpWrites' | 'tls' | 'etcdTls' | 'bufferBytesMax'> &
        Pick<EtcdHost, 'settings'>)
    | undefined;
  /** The user's own services. */
  readonly services: readonly Implementation[];
  /** The client with which the handlers of these services make calls. The director closes it. */
  readonly client: NodeClient;
  readonly interceptors: readonly ServerInterceptor[];
  readonly limits: ServerLimits;
  readonly replyCompression: ServerOptions['compression'];
}

/**
 * Creates the parts of a director from its options. The sockets and the storage may be simulated.
 *
 * @throws FlotillaError `ADDRESS_INVALID`, `ID_INVALID`, `OPTION_INVALID` when `advertise` or `peers` is not valid
 */
export async function directorDependencies(
  { given, settings, heartbeatMs, ticketRotationMs, join, userGroups, etcdTls }: CheckedDirectorOptions,
  runtime: NodeRuntime,
  storage: DirectorStorage,
  resumption = new ResumptionState(),
): Promise<DirectorDependencies> {
  const { compression } = settings;
  const { interceptors = [] } = given;
  const peers = await peersOf(given, runtime.endpoint.address);
  for (const mistake of optionWarnings(settings)) runtime.logger.warn({}, mistake);
  const address = advertised(given.advertise, peers?.get(runtime.identity.id), runtime);
  return {
    runtime,
    storage,
    resumption,
    peers,
    join,
    userGroups,
    heartbeatMs,
    ticketRotationMs,
    compression,
    node: runtime.identity.id,
    address,
    version: VERSION,
    channels: channelPool(runtime, { ...settings, reconnect: peerReconnect(settings.reconnect) }),
    openChannel: channelOpener(runtime, settings),
    raft: settings.raft,
    reconnect: settings.reconnect,
    gossip: settings.gossip,
    backups: settings.backup,
    dataDir: given.dataDir,
    // No cluster knows a port that the system has just chosen.
    mayHaveLostData: storage.diskSpace !== undefined && peers === undefined && parseAddress(given.listen).port !== 0,
    machine: new KvMachine(systemCrc32, memoryBudget(settings.metadata, systemMemoryBytes(), heapBytesMax())),
    leaseMs: settings.lease.ttlMs,
    jobBytesMax: jobBytesMax(settings.metadata),
    outlier: settings.outlier,
    queuedCallsMax: settings.rpc.queuedCallsMax,
    loadShedding: settings.rpc.loadShedding,
    operators: given.operators,
    workersMayCall: given.workersMayCall,
    audit: given.audit,
    etcd:
      given.etcd === undefined
        ? undefined
        : {
            listen: given.etcd,
            httpWrites: given.etcdHttpWrites === true,
            tls: given.tls,
            etcdTls,
            settings: settings.metadata.etcd,
            bufferBytesMax: ETCD_BUFFER_SHARE * bufferBytesMax(settings, systemMemoryBytes()),
          },
    services: given.services ?? [],
    client: new NodeClient({ runtime, settings, directors: [address], interceptors }),
    interceptors,
    limits: serverLimits(settings),
    replyCompression: directorCompression(settings),
  };
}

async function peersOf({ peers }: DirectorOptions, own: SocketAddress) {
  const given = typeof peers === 'function' ? await peers(formatAddress(own)) : peers;
  return given === undefined ? undefined : parsePeers(given);
}

/**
 * The address at which others reach the director. Logs a warning if it works only on this machine, or not at all.
 *
 * @throws FlotillaError `ADDRESS_INVALID`
 */
function advertised(given: string | undefined, asPeer: SocketAddress | undefined, runtime: NodeRuntime): SocketAddress {
  const bound = runtime.endpoint.address;
  const { host, port } = given === undefined ? (asPeer ?? bound) : parseAddress(given);
  if (isWildcard(host)) {
    runtime.logger.warn(
      { host },
      'listening on all interfaces: set advertise to the address that other machines should use',
    );
    return { host: host === '::' ? '::1' : '127.0.0.1', port: bound.port };
  }
  const address = { host, port: port === 0 ? bound.port : port };
  void checkAdvertisedAddress(runtime, address);
  return address;
}

/** A restarted director should rejoin quickly, so the reconnect backoff is short. */
function peerReconnect({ baseMs, maxMs }: BackoffSettings): BackoffSettings {
  return { baseMs: Math.min(baseMs, 20), maxMs: Math.min(maxMs, 1_000) };
}

/**
 * How much memory the metadata of a director may use.
 *
 * @param memoryBytes memory of the machine or its container
 * @param heapBytes limit of the JavaScript heap, which holds the key names. The process crashes at this limit,
 *   regardless of the machine's memory
 */
function memoryBudget({ memoryBytesMax }: MetadataSettings, memoryBytes: number, heapBytes: number): MemoryBudget {
  const bytesMax = memoryBytesMax === 'auto' ? memoryBytes * AUTO_SHARE : memoryBytesMax;
  return { bytesMax, heapBytesMax: heapBytes * HEAP_SHARE };
}

/** Jobs take about twice their accounted size in memory, most of it on the leader's heap. */
function jobBytesMax(settings: MetadataSettings): number {
  if (settings.jobBytesMax !== 'auto') return settings.jobBytesMax;
  const budget = memoryBudget(settings, systemMemoryBytes(), heapBytesMax());
  return Math.floor(Math.min(JOB_BYTES_AUTO_MAX, budget.bytesMax / 4, budget.heapBytesMax / 4));
}

const JOB_BYTES_AUTO_MAX = 480 * 2 ** 20;
const AUTO_SHARE = 0.5;
const HEAP_SHARE = 0.6;
