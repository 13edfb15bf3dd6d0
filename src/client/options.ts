import type { Logger, SocketAddress } from '../base/index.js';
import {
  type ClientGroups,
  type ClientSettings,
  checkOptionTypes,
  definedOnly,
  numberOption,
  type Options,
  type OwnOptions,
  optionGroups,
  parseClientOptions,
  parseDirectors,
  type StrategyName,
} from '../config/index.js';
import { listenAddress, type NodeOptions } from '../node/index.js';
import type { ClientInterceptor, ClusterCallOptions } from '../rpc/index.js';
import type { SessionStore, TlsOptions } from '../transport/index.js';
import type { Strategy } from './balancing/strategy.js';

/**
 * Options shared by everything that connects to a cluster. They include the groups of `Options`, such as `{ retry: {
 * attemptsMax: 2 } }`.
 */
export interface DirectoryOptions extends ClientGroups {
  /** Director addresses as `HOST:PORT`, in an array or separated by commas. One reachable director is enough. */
  readonly directors: string | readonly string[];
  /** The client's certificate, its private key and the CA certificate. */
  readonly tls: TlsOptions;
  /** The load-balancing strategy: the name of a built-in one, or a custom one. Default `leastConnections`. */
  readonly strategy?: StrategyName | Strategy | undefined;
  /**
   * Prefers workers whose `zone` tag has this value. Others get calls when none of these is usable or they are
   * overloaded.
   */
  readonly zone?: string | undefined;
  /** Maximum time to wait for a director to respond, in milliseconds. Default 10,000. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * Where TLS sessions are kept for resumption: `memory` (default) keeps them until the client is closed, the path of a
   * file keeps them for the next process, and a `SessionStore` is a custom store.
   */
  readonly sessions?: string | SessionStore | undefined;
  /** The local address of the client's socket. Default `0.0.0.0:0`, or `[::]:0` when a director has an IPv6 address or a name. */
  readonly listen?: string | undefined;
  /** Default: `standardLogger`, which writes warnings, errors and failed handlers to standard error. */
  readonly logger?: Logger | undefined;
}

export interface ClusterClientOptions extends DirectoryOptions {
  /** The timeout of a call that sets none, in milliseconds. It includes retries. Default 30,000. */
  readonly timeoutMs?: number | undefined;
  readonly interceptors?: readonly ClientInterceptor<ClusterCallOptions>[] | undefined;
  /**
   * The number of workers that the client connects to as soon as it knows them. It connects to the others with their
   * first call. `true` (default) means 16, `false` means 0. A larger number saves more first calls a handshake, at the
   * cost of a connection per worker. If the cluster has more workers than this and than twice `balancing.subsetSize`, the
   * client connects only for calls.
   */
  readonly warmConnections?: boolean | number | undefined;
  /**
   * Duration of a new worker's slow start in milliseconds, during which its share of the calls ramps up. Default 3,000.
   * With 0 it gets its full share immediately, which may overload a worker that has just started.
   */
  readonly slowStartMs?: number | undefined;
}

/** The validated options that every kind of client uses. */
export interface CheckedClientOptions {
  readonly settings: ClientSettings;
  readonly directors: readonly SocketAddress[];
  /** Replaces the strategy that `settings` names. */
  readonly strategy: Strategy | undefined;
  /** The options for opening the client's sockets. */
  readonly node: NodeOptions;
}

/** @throws FlotillaError `OPTION_INVALID`, `ADDRESS_INVALID` */
export function checkOptions(options: ClusterClientOptions): CheckedClientOptions {
  checkOptionTypes(options, REQUIRED);
  const directors = parseDirectors(options.directors, 'directors');
  const strategy = typeof options.strategy === 'object' ? options.strategy : undefined;
  const settings = parseClientOptions(groupsOf(options));
  const node: NodeOptions = {
    role: 'client',
    id: undefined,
    listen: listenAddress(options.listen, directors),
    bulkPort: 0,
    tls: options.tls,
    settings,
    sessions: options.sessions,
    logger: options.logger,
  };
  return { settings, directors, strategy, node };
}

/**
 * Returns the numeric options of a `ClusterClient`, with their defaults.
 *
 * @throws FlotillaError `OPTION_INVALID`
 */
export function clientNumbers(options: ClusterClientOptions) {
  checkOptionTypes(options, REQUIRED);
  const { connectTimeoutMs, slowStartMs, warmConnections } = options;
  const warm = typeof warmConnections === 'boolean' ? undefined : warmConnections;
  return {
    connectTimeoutMs: numberOption('connectTimeoutMs', connectTimeoutMs),
    slowStartMs: numberOption('slowStartMs', slowStartMs),
    /** The number of workers that the client connects to before their first call. */
    warmMax: warmConnections === false ? 0 : numberOption('warmConnections', warm),
  };
}

/** Returns the groups of `Options`. Short forms such as `timeoutMs` override the option of the group. */
function groupsOf(options: ClusterClientOptions): Options {
  const groups = optionGroups(options, OWN_OPTIONS);
  const { strategy, zone, timeoutMs } = options;
  const named = typeof strategy === 'string' ? strategy : undefined;
  return {
    ...groups,
    rpc: { ...groups.rpc, ...definedOnly({ timeoutMs }) },
    balancing: { ...groups.balancing, ...definedOnly({ strategy: named, zone }) },
  };
}

const REQUIRED = ['directors', 'tls'];
const OWN_OPTIONS: OwnOptions<ClusterClientOptions> = {
  directors: true,
  tls: true,
  strategy: true,
  zone: true,
  connectTimeoutMs: true,
  sessions: true,
  listen: true,
  logger: true,
  timeoutMs: true,
  interceptors: true,
  warmConnections: true,
  slowStartMs: true,
};
