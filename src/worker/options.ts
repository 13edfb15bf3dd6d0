import { isIPv6 } from 'node:net';
import { FlotillaError, LIMITS, type Logger, parseAddress, type SocketAddress } from '../base/index.js';
import { type DrainOptions, drainTimeoutMs } from '../client/index.js';
import {
  checkOptionTypes,
  checkServices,
  numberOption,
  type OwnOptions,
  optionGroups,
  parseDirectors,
  parseWorkerOptions,
  type WorkerGroups,
  type WorkerSettings,
} from '../config/index.js';
import { memberTags } from '../gossip/index.js';
import { type AuditEntry, type HttpOption, listenAddress, type NodeOptions } from '../node/index.js';
import { checkWorkerTags } from '../registry/index.js';
import { earlierNamesOf, type Implementation, methodRef, type ServerInterceptor } from '../rpc/index.js';
import { systemMemoryBytes } from '../system/index.js';
import type { SessionStore, TlsOptions } from '../transport/index.js';
import { isAttached } from './attachment.js';

/** Options of a worker. They include groups of `Options`, for example `{ rpc: { concurrentCallsMax: 100 } }`. */
export interface WorkerOptions extends WorkerGroups {
  /**
   * Id of the worker. Default: the id in the certificate. Workers that share the certificate of `thumbs` have ids such
   * as `thumbs-1`; `thumbs-*` takes a random suffix. It must be unique among running workers.
   */
  readonly id?: string | undefined;
  /**
   * Address to listen on, `HOST:PORT`. With port 0 the system chooses a free one. Default `0.0.0.0:0`, or `[::]:0` when `join` has
   * an IPv6 address or a name.
   */
  readonly listen?: string | undefined;
  /** UDP port for bulk traffic. Default: a free one. */
  readonly bulkPort?: number | undefined;
  /** The port at which others reach `bulkPort`, if a NAT or a container maps it to another number. Default: `bulkPort`. */
  readonly advertiseBulkPort?: number | undefined;
  /**
   * Address at which clients reach the worker: `HOST:PORT`, or `HOST` with the port that it listens on. Default: the
   * address that it listens on. A worker that listens on all interfaces uses the address that the director sees.
   */
  readonly advertise?: string | undefined;
  /** Addresses of directors or workers of the cluster, `HOST:PORT` each. One reachable address is enough. */
  readonly join: string | readonly string[];
  readonly tls: TlsOptions;
  /**
   * Labels for filters. Two of them affect load balancing: `zone` is compared with the option `balancing.zone`, and a
   * worker with twice the `weight` (0.01 to 1,000, default 1) gets twice as many calls.
   */
  readonly tags?: Readonly<Record<string, string>> | undefined;
  /** Implementations returned by `implement`, `inThreads` or `inProcesses`. */
  readonly services: readonly Implementation[];
  readonly interceptors?: readonly ServerInterceptor[] | undefined;
  /**
   * Maximum time to wait for the first registration, in milliseconds; 0 does not wait. Default ∞: wait until a director
   * accepts or rejects the worker.
   */
  readonly registerTimeoutMs?: number | undefined;
  /**
   * Drains the worker on SIGTERM or SIGINT, with the given options or those of `drain()`. Then the process exits, unless
   * the program has its own listener for that signal. Default false: the worker does not handle signals.
   */
  readonly drainOnSignal?: boolean | DrainOptions | undefined;
  /** Address for `/livez`, `/readyz`, `/metrics` and `/status` over HTTP. Default: none. */
  readonly http?: HttpOption | undefined;
  /** Where TLS sessions are kept for resumption: `memory` (default), the path of a file, or a custom store. */
  readonly sessions?: string | SessionStore | undefined;
  /**
   * Receives an entry for each administrative action, rule change and denied call. It must not throw. Default: entries
   * are written to `logger`, in the field `audit`.
   */
  readonly audit?: ((entry: AuditEntry) => void) | undefined;
  /** Default: `standardLogger`, which writes warnings, errors and failed handlers to standard error. */
  readonly logger?: Logger | undefined;
}

/** The validated options of a worker, with defaults filled in. */
export interface CheckedWorkerOptions {
  readonly given: WorkerOptions;
  readonly settings: WorkerSettings;
  readonly directors: readonly SocketAddress[];
  readonly registerTimeoutMs: number;
  /** How a signal drains the worker; `undefined` when it does not. */
  readonly signalDrain: DrainOptions | undefined;
  /** Options for opening the sockets of the worker. */
  readonly node: NodeOptions;
}

/**
 * Checks the options of a worker and fills in the defaults.
 *
 * @throws FlotillaError `OPTION_INVALID`, `ADDRESS_INVALID`, `SERVICE_INVALID`
 */
export function checkOptions(given: WorkerOptions): CheckedWorkerOptions {
  checkOptionTypes(given, ['join', 'tls', 'services']);
  checkServices(given.services);
  for (const { service } of given.services.filter((each) => !isAttached(each))) {
    if (Object.values(service.methods).every(({ partitioning }) => partitioning === undefined)) continue;
    throw new FlotillaError('SERVICE_INVALID', `${service.name} has partitions, so it needs implementPartitioned`);
  }
  const refs = given.services.flatMap(({ service }) =>
    Object.keys(service.methods).map((name) => methodRef(service, name)),
  );
  const methods = refs.length + refs.flatMap(earlierNamesOf).length;
  if (methods > LIMITS.workerMethodsMax) {
    const allowed = `at most ${LIMITS.workerMethodsMax} are allowed`;
    throw new FlotillaError('SERVICE_INVALID', `the services have ${methods} methods; ${allowed}`);
  }
  const tags = given.tags ?? {};
  checkWorkerTags(tags);
  memberTags(tags, 'worker'); // throws when gossip cannot carry the tags
  const directors = parseDirectors(given.join, 'join');
  const settings = parseWorkerOptions(optionGroups(given, OWN_OPTIONS), systemMemoryBytes());
  const registerTimeoutMs = numberOption('registerTimeoutMs', given.registerTimeoutMs);
  const drainOnSignal = given.drainOnSignal ?? false;
  const signalDrain =
    drainOnSignal === false ? undefined : { timeoutMs: drainTimeoutMs(drainOnSignal === true ? {} : drainOnSignal) };
  const node: NodeOptions = {
    role: 'worker',
    id: given.id,
    listen: listenAddress(given.listen, directors),
    bulkPort: numberOption('bulkPort', given.bulkPort),
    advertiseBulkPort: given.advertiseBulkPort,
    otherListeners: [given.http],
    tls: given.tls,
    settings,
    sessions: given.sessions,
    logger: given.logger,
  };
  return { given, settings, directors, registerTimeoutMs, signalDrain, node };
}

/**
 * Returns the address at which other nodes reach a worker.
 *
 * @param advertise `HOST:PORT`, or only a host (`worker.example`, `10.0.0.7`, `::1`, `[::1]`), which gets the port of
 * `bound`; `undefined` for `bound`
 * @param bound the address that the worker listens on
 * @throws FlotillaError `ADDRESS_INVALID`
 */
export function advertisedAddress(advertise: string | undefined, bound: SocketAddress): SocketAddress {
  if (advertise === undefined) return bound;
  const host = advertise.trim().replace(/^\[(.*)\]$/, '$1');
  if (isIPv6(host) || (host !== '' && !host.includes(':'))) return { host, port: bound.port };
  return parseAddress(advertise);
}

const OWN_OPTIONS: OwnOptions<WorkerOptions> = {
  id: true,
  listen: true,
  bulkPort: true,
  advertiseBulkPort: true,
  advertise: true,
  join: true,
  tls: true,
  tags: true,
  services: true,
  interceptors: true,
  registerTimeoutMs: true,
  drainOnSignal: true,
  sessions: true,
  http: true,
  audit: true,
  logger: true,
};
