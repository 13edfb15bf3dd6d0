import {
  blocks,
  type ChainExpiry,
  type Clock,
  certifies,
  chainExpiry,
  FlotillaError,
  guardedLogger,
  isIp,
  type Logger,
  type LoopMeter,
  type NodeRole,
  nodeId,
  type PeerIdentity,
  type Random,
  type SocketAddress,
} from '../base/index.js';
import {
  bufferBytesMax,
  channelSettings,
  endpointSettings,
  type Settings,
  schedulerSettings,
} from '../config/index.js';
import {
  BackgroundCompressor,
  ChannelPool,
  type ChannelTarget,
  Dialer,
  RetryBudget,
  RpcChannel,
  type ServerOptions,
} from '../rpc/index.js';
import {
  resolveHost,
  standardLogger,
  systemBusyMs,
  systemClock,
  systemHeap,
  systemLoopMeter,
  systemMemoryBytes,
  systemRandom,
} from '../system/index.js';
import {
  BufferBudget,
  createFileSessionStore,
  createMemorySessionStore,
  loadTlsMaterial,
  type NodeEndpoint,
  type SessionStore,
  type TlsOptions,
  TrafficClassScheduler,
} from '../transport/index.js';
import { createQuicEndpoint, PeerCosts } from '../transport/quic/index.js';
import { checkBulkPorts, checkListenAddress, peerCheck } from './addresses.js';
import { startExpiryWarnings } from './certificate-expiry.js';
import { openEndpoint } from './open-endpoint.js';

/** The sockets and other resources that the components of a node share. */
export interface NodeRuntime {
  readonly identity: PeerIdentity;
  readonly endpoint: NodeEndpoint;
  /** The socket for bulk traffic. `undefined` when `network.isolation` is `streams`, and without QUIC. */
  readonly bulkEndpoint: NodeEndpoint | undefined;
  /** The option `advertiseBulkPort`. */
  readonly advertiseBulkPort?: number | undefined;
  /** Returns all IP addresses of a name. Simulated nodes have no resolver. */
  readonly resolve?: (name: string) => Promise<readonly string[]>;
  /** The value of `transport.longPackets` that is in effect. Nodes without QUIC have none. */
  readonly longPackets?: LongPacketsStatus['connections'] | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Measures the delay of the process's event loop. Simulated nodes have none. */
  readonly loop?: LoopMeter;
  /** How long the event loop has been busy since the process started, in milliseconds. Missing in simulated nodes. */
  readonly busyMs?: () => number;
  /** Resources that the calls of a node share. Missing in simulated nodes, which must not use threads. */
  readonly callResources?: Pick<ServerOptions, 'compressor' | 'requestMemory'>;
  /** The memory that the node's connections share. Missing in simulated nodes. @internal */
  readonly buffers?: BufferBudget;
  /** Writes pending TLS sessions to their file. */
  readonly flushSessions?: () => void;
  /** Stops the certificate expiry warnings. */
  readonly stopWarnings?: () => void;
  /** Ends the node's use of the thread's pool of blocks. @internal */
  readonly leavePool?: () => void;
}

export interface NodeOptions {
  readonly role: NodeRole;
  /**
   * The node id, for which the certificate must be valid. A worker may add a suffix to its certificate's id; `-*`
   * stands for a random one. `undefined` selects the certificate's id.
   */
  readonly id: string | undefined;
  readonly listen: SocketAddress;
  /** UDP port for bulk traffic. With 0 the system chooses a free one. */
  readonly bulkPort: number;
  /** The port at which others reach `bulkPort`, if it is mapped to another number. */
  readonly advertiseBulkPort?: number | undefined;
  /** The options `http` and `etcd`, whose TCP ports the transport leaves free. */
  readonly otherListeners?: readonly (string | { readonly listen: string } | undefined)[];
  readonly tls: TlsOptions;
  readonly settings: Pick<Settings, 'transport' | 'network'>;
  /** The fraction of the buffer memory that the sockets may use. Default 1. */
  readonly bufferShare?: number;
  /** Where TLS sessions are kept for resumption: `memory` (also the default), the path of a file, or a store. */
  readonly sessions: string | SessionStore | undefined;
  /** Default: `standardLogger`. */
  readonly logger: Logger | undefined;
}

/**
 * Opens the sockets of a node.
 *
 * @throws FlotillaError `ID_INVALID` when the certificate belongs to another node or role, and the errors of
 * `openEndpoint`
 */
export async function openNode(options: NodeOptions): Promise<NodeRuntime> {
  const { settings, tls, listen, advertiseBulkPort } = options;
  checkBulkPorts(options.bulkPort, advertiseBulkPort);
  if (options.role !== 'client') await checkUsage(tls, options.role);
  // The certificate names the node, and is read later.
  let id = options.id ?? '';
  const logger = guardedLogger(options.logger ?? standardLogger({ who: () => `${options.role} ${id}`.trimEnd() }));
  const transport = endpointSettings(settings);
  const scheduling = schedulerSettings(settings);
  const { sessions, flushSessions } = openSessions(options.sessions, logger);
  const { bufferShare = 1 } = options;
  const buffers = new BufferBudget(bufferShare * bufferBytesMax(settings, systemMemoryBytes()), systemHeap());
  const common = {
    tls,
    sessions,
    logger,
    clock: systemClock,
    random: systemRandom,
    buffers,
    peerCosts: new PeerCosts(systemClock),
    lastLossMs: new Map(),
    scheduler: () => new TrafficClassScheduler(scheduling),
  };
  const ports = { listen, accepts: options.role !== 'client', reservedTcpPorts: portsOf(options.otherListeners) };
  const { endpoint, quic } = await openEndpoint({ ...common, ...ports, transport: transport.main });
  const system = {
    clock: systemClock,
    random: systemRandom,
    resolve: resolveHost,
    loop: systemLoopMeter,
    busyMs: systemBusyMs,
    callResources: { compressor: new BackgroundCompressor(), requestMemory: buffers },
    buffers,
  };
  try {
    const identity = ownIdentity(endpoint.identity, options.role, options.id);
    id = identity.id;
    const runtime = {
      endpoint,
      identity,
      ...system,
      logger,
      flushSessions,
      advertiseBulkPort,
      longPackets: quic?.longPackets,
    };
    checkListenAddress(runtime, listen);
    const expiry = (): ChainExpiry => chainExpiry(endpoint.identity.notAfterMs, endpoint.issuerExpiry);
    const warnings = { expiry, clock: systemClock, logger };
    const bulkListen = { host: listen.host, port: options.bulkPort };
    const bulkEndpoint =
      quic === undefined || settings.network.isolation === 'streams'
        ? undefined
        : await createQuicEndpoint({ ...common, listen: bulkListen, transport: transport.bulk, trafficClass: 'bulk' });
    const leavePool = blocks.join({ spareBytesMax: buffers.bytesMax * SPARE_SHARE });
    return { ...runtime, bulkEndpoint, stopWarnings: startExpiryWarnings(warnings), leavePool };
  } catch (error) {
    await endpoint.close();
    throw error;
  }
}

/** The spare blocks that the pool may keep, relative to the node's buffer memory. */
const SPARE_SHARE = 0.5;

/** These options are validated later, by the modules that use them. */
function portsOf(listeners: NodeOptions['otherListeners'] = []): number[] {
  return listeners.map((given) =>
    Number(/:(\d+)\/?$/.exec(typeof given === 'object' ? given?.listen : `${given}`)?.[1]),
  );
}

/**
 * An endpoint only warns about these problems, but directors and workers must be reachable, and a worker must register.
 */
async function checkUsage(tls: TlsOptions, role: NodeRole): Promise<void> {
  const { usage } = await loadTlsMaterial(tls, systemClock);
  const problem = usage.asServer ?? (role === 'worker' ? usage.asClient : undefined);
  if (problem !== undefined) throw new FlotillaError('CERT_INVALID', problem);
}

/** The bulk port that a node advertises; `undefined` if it has none. */
export function advertisedBulkPort({ bulkEndpoint, advertiseBulkPort }: NodeRuntime): number | undefined {
  return bulkEndpoint === undefined ? undefined : (advertiseBulkPort ?? bulkEndpoint.address.port);
}

/** Returns a function that creates channels to other nodes over this node's sockets. */
export function channelOpener(
  runtime: NodeRuntime,
  settings: Pick<Settings, 'transport' | 'network' | 'rpc' | 'retry' | 'reconnect' | 'compression'>,
): (target: ChannelTarget) => RpcChannel {
  const { endpoint, bulkEndpoint, identity, clock, random, logger } = runtime;
  const dialer = dialers.getOrInsertComputed(
    endpoint,
    () => new Dialer({ clock, random, backoffMsMax: settings.reconnect.maxMs }),
  );
  const allCalls = { count: 0 };
  const common = { endpoint, bulkEndpoint, identity, clock, random, logger, allCalls, ...channelSettings(settings) };
  const { attemptsMax, backoff, budget } = settings.retry;
  const check = peerCheck(runtime);
  const lookUp = runtime.resolve;
  return (target) => {
    if (lookUp !== undefined && isIp(target.address.host)) check(target, [target.address.host]);
    const resolve =
      lookUp &&
      (async (name: string): Promise<readonly string[]> => {
        const ips = await lookUp(name);
        check(target, ips);
        return ips;
      });
    const retry = { attemptsMax, backoff, budget: new RetryBudget(budget) };
    return new RpcChannel({ target, resolve, retry, dialer, ...common });
  };
}

/** A node has one dialer, however many pools and clients use its sockets. */
const dialers = new WeakMap<NodeEndpoint, Dialer>();

/** Creates the channel pool that all components of this node share. */
export function channelPool(runtime: NodeRuntime, settings: Parameters<typeof channelOpener>[1]): ChannelPool {
  return new ChannelPool(channelOpener(runtime, settings), runtime.clock);
}

/** Closes both sockets and every connection on them. */
export async function closeSockets(runtime: NodeRuntime, reason: string): Promise<void> {
  runtime.stopWarnings?.();
  await Promise.all([runtime.endpoint.close(reason), runtime.bulkEndpoint?.close(reason)]);
  runtime.leavePool?.();
  runtime.flushSessions?.();
}

/**
 * The identity of this node: that of its certificate, with the chosen id if the certificate is valid for it. In
 * `thumbs-*` the `*` stands for random digits.
 *
 * @throws FlotillaError `ID_INVALID` when the certificate belongs to another role or node
 */
function ownIdentity(identity: PeerIdentity, role: PeerIdentity['role'], chosen: string | undefined): PeerIdentity {
  if (identity.role !== role) {
    throw new FlotillaError('ID_INVALID', `the certificate belongs to a ${identity.role}; a ${role} needs its own`);
  }
  if (chosen === undefined) return identity;
  const id = nodeId(chosen.replace(/-\*$/, () => `-${Buffer.from(systemRandom.bytes(4)).toString('hex')}`));
  if (certifies(identity, id)) return { ...identity, id };
  throw new FlotillaError('ID_INVALID', `option id is "${id}", but the certificate belongs to "${identity.id}"`);
}

/** Returns the store that the `sessions` option selects, and a function that flushes it to its file. */
function openSessions(
  sessions: string | SessionStore | undefined,
  logger: Logger,
): { readonly sessions: SessionStore; readonly flushSessions: () => void } {
  if (typeof sessions === 'object') return { sessions, flushSessions: () => undefined };
  if (sessions === undefined || sessions === 'memory') {
    return { sessions: createMemorySessionStore(), flushSessions: () => undefined };
  }
  const file = createFileSessionStore(sessions, { clock: systemClock, logger });
  return { sessions: file, flushSessions: () => file.flush() };
}

/** Whether a node sends QUIC packets of up to 16 KB, each in several datagrams. */
export interface LongPacketsStatus {
  /**
   * The connections that request long packets; `directors` includes bulk connections. Long packets are used if the peer
   * requests them too and has a private address.
   */
  readonly connections: 'off' | 'bulk' | 'directors' | 'all';
  /** Why `connections` is `off`. */
  readonly reason?: string | undefined;
  /** Datagrams that carried a fragment of a long packet, since the node started. */
  readonly fragmentsSent: number;
  readonly fragmentsReceived: number;
}

type Sockets = Pick<NodeRuntime, 'endpoint' | 'bulkEndpoint' | 'longPackets'>;

/** Reports a node's use of UDP GSO, GRO and long packets. Empty for nodes without QUIC. */
export function datagramStatus(sockets: Sockets): { segmentation?: string; longPackets?: LongPacketsStatus } {
  const { endpoint, bulkEndpoint, longPackets } = sockets;
  const { segmentation } = endpoint;
  if (segmentation === undefined || longPackets === undefined) return {};
  const reason = whyNoLongPackets(sockets);
  const sum = (name: 'fragmentsSent' | 'fragmentsReceived'): number =>
    endpoint.counters[name] + (bulkEndpoint?.counters[name] ?? 0);
  const counts = { fragmentsSent: sum('fragmentsSent'), fragmentsReceived: sum('fragmentsReceived') };
  const use = reason === undefined ? { connections: longPackets } : { connections: 'off' as const, reason };
  return { segmentation, longPackets: { ...use, ...counts } };
}

function whyNoLongPackets({ endpoint, bulkEndpoint, longPackets }: Sockets): string | undefined {
  if (longPackets === 'off') {
    return `transport.longPackets is "off"${endpoint.engine === 'addon' ? ', the default with the addon' : ''}`;
  }
  if (endpoint.segmentation !== 'on') return 'they need UDP GSO and GRO';
  return longPackets === 'bulk' && bulkEndpoint === undefined
    ? 'network.isolation "streams" has no bulk connections'
    : undefined;
}
