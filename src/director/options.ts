import { FlotillaError, type Logger, OPTION, OptionReader, parseAddress, type SocketAddress } from '../base/index.js';
import {
  checkOptionTypes,
  checkServices,
  numberOption,
  type Options,
  type OwnOptions,
  optionGroups,
  parseDirectors,
  parseOptions,
  type Settings,
} from '../config/index.js';
import type { EtcdTlsOptions } from '../etcd/index.js';
import type { AuditEntry, NodeOptions } from '../node/index.js';
import type { Implementation, ServerInterceptor } from '../rpc/index.js';
import { systemMemoryBytes } from '../system/index.js';
import type { TlsOptions } from '../transport/index.js';
import type { Peers } from './bootstrap/peers.js';
import { type DirectorHttpOption, dashboardOptionsOf } from './dashboard/http-option.js';
import { checkUserGroups, type UserGroup } from './storage.js';

/**
 * The options of a director. The option groups of `Options` are accepted too, for example
 * `{ raft: { electionTimeoutMs: 300 } }`.
 */
export interface DirectorOptions extends Options {
  /** The id of the director. It must match the id in its certificate, which is the default. */
  readonly id?: string | undefined;
  /** The address to listen on, `HOST:PORT`. Port 0 chooses a free one. */
  readonly listen: string;
  /** The UDP port for bulk traffic. Default: a free one. */
  readonly bulkPort?: number | undefined;
  /** The port at which others reach `bulkPort`, if a NAT or a container maps it to another number. Default: `bulkPort`. */
  readonly advertiseBulkPort?: number | undefined;
  /**
   * The address at which others reach the director, `HOST:PORT`. Default: its own entry in `peers`, otherwise the
   * address on which it listens.
   */
  readonly advertise?: string | undefined;
  /**
   * The directory for the log, the snapshots and the identity. It is created when it is missing. Without it
   * everything is kept in memory, and the director's membership ends with the process, which is useful in tests.
   */
  readonly dataDir?: string | undefined;
  /**
   * The directors of a new cluster by id, including this one. All of them must be started with the same `peers`, and
   * must all be running for the bootstrap. After that, the data directory records the membership, and new addresses
   * given here are tried when the known ones are out of date. A function receives the director's own address and may
   * wait for the others. Default: a single-director cluster.
   */
  readonly peers?: Peers | ((own: string) => Promise<Peers>) | undefined;
  /**
   * Directors of a running cluster to which this one was added with `flotilla member add`. Use it instead of `peers`.
   */
  readonly join?: string | readonly string[] | undefined;
  readonly tls: TlsOptions;
  /**
   * `HOST:PORT` at which the director serves the metadata to etcd v3 clients. Port 0 chooses a free one. Clients need a
   * certificate, except on loopback; `http://HOST:PORT` also allows plaintext on other interfaces, and `https://`
   * always requires TLS. Default: disabled.
   */
  readonly etcd?: string | undefined;
  /**
   * Whether etcd clients may also write with plain HTTP requests, such as those of `curl`, without a certificate or
   * token. Default false: such requests are read-only.
   */
  readonly etcdHttpWrites?: boolean | undefined;
  /**
   * Certificates for etcd clients that keep their existing credentials. Default: the same TLS setup as between nodes.
   */
  readonly etcdTls?: EtcdTlsOptions | undefined;
  /** Your own services, which the director offers in addition to those of the framework. */
  readonly services?: readonly Implementation[] | undefined;
  /** Your own state machines, each replicated in its own Raft group. They must be the same on all directors. */
  readonly groups?: readonly UserGroup[] | undefined;
  readonly interceptors?: readonly ServerInterceptor[] | undefined;
  /**
   * Ids of the client certificates that administer the cluster: members, keys, backups, rules. A trailing `*` matches
   * any id with that prefix. They must be the same on all directors. A rule that was set with `flotilla access` or
   * `client.admin.setAccess` takes precedence. Default: `operator`.
   */
  readonly operators?: readonly string[] | undefined;
  /** For development clusters: the default rule for workers is `call:*`. @internal */
  readonly workersMayCall?: boolean | undefined;
  /**
   * Heartbeat interval for clients with open watches, in milliseconds. Default 1,000. All watches on a connection share
   * the heartbeats. Clients abandon a director that sends nothing for 2.5 times as long.
   */
  readonly heartbeatMs?: number | undefined;
  /** How often the TLS session ticket keys are rotated, in milliseconds. Default 3,600,000. 0 disables rotation. */
  readonly ticketRotationMs?: number | undefined;
  /** Address for the dashboard, `/livez`, `/readyz`, `/metrics` and `/status` over HTTP. Default: none. */
  readonly http?: DirectorHttpOption | undefined;
  /**
   * Receives one audit entry for each administrative action, rule change and denied call. It must not throw. Default:
   * they are written to `logger`, as the field `audit`.
   */
  readonly audit?: ((entry: AuditEntry) => void) | undefined;
  /** Default: `standardLogger`, which writes warnings, errors and failed handlers to standard error. */
  readonly logger?: Logger | undefined;
}

/** The validated options of a director, with defaults applied. */
export interface CheckedDirectorOptions {
  readonly given: DirectorOptions;
  readonly settings: Settings;
  readonly heartbeatMs: number;
  readonly ticketRotationMs: number;
  readonly join: readonly SocketAddress[];
  readonly userGroups: readonly UserGroup[];
  readonly etcdTls: EtcdTlsOptions;
  /** The options for opening the director's sockets. */
  readonly node: NodeOptions;
}

/** @throws FlotillaError `OPTION_INVALID`, `ADDRESS_INVALID` */
export function checkOptions(given: DirectorOptions): CheckedDirectorOptions {
  checkOptionTypes(given, ['listen', 'tls']);
  checkServices(given.services ?? []);
  const settings = parseOptions(optionGroups(given, OWN), systemMemoryBytes());
  const heartbeatMs = numberOption('heartbeatMs', given.heartbeatMs);
  const ticketRotationMs = numberOption('ticketRotationMs', given.ticketRotationMs);
  const join = given.join === undefined ? [] : parseDirectors(given.join, 'join');
  const userGroups = given.groups ?? [];
  checkUserGroups(userGroups);
  dashboardOptionsOf(given.http);
  if (given.peers !== undefined && join.length > 0) {
    throw new FlotillaError('OPTION_INVALID', 'option join is for a running cluster, peers for a new one; give one');
  }
  const node: NodeOptions = {
    role: 'director',
    id: given.id,
    listen: parseAddress(given.listen),
    bulkPort: numberOption('bulkPort', given.bulkPort),
    advertiseBulkPort: given.advertiseBulkPort,
    otherListeners: [given.http, given.etcd],
    tls: given.tls,
    settings,
    bufferShare: given.etcd === undefined ? 1 : 1 - ETCD_BUFFER_SHARE,
    sessions: 'memory',
    logger: given.logger,
  };
  return { given, etcdTls: etcdTlsOf(given), settings, heartbeatMs, ticketRotationMs, join, userGroups, node };
}

/** @throws FlotillaError `OPTION_INVALID` */
function etcdTlsOf({ etcd, etcdTls }: DirectorOptions): EtcdTlsOptions {
  const options = ETCD_TLS.readStrictly(etcdTls, 'etcdTls');
  if ((options.certFile === undefined) !== (options.keyFile === undefined)) {
    const message =
      'etcdTls.certFile (--etcd-cert-file) and etcdTls.keyFile (--etcd-key-file) belong together; give both';
    throw new FlotillaError('OPTION_INVALID', message);
  }
  if (etcd === undefined && Object.values(options).some(Boolean)) {
    throw new FlotillaError('OPTION_INVALID', 'the TLS options for etcd clients need the option etcd (--etcd)');
  }
  return options;
}

const ETCD_TLS = new OptionReader('OPTION_INVALID', {
  certFile: OPTION.key,
  keyFile: OPTION.key,
  clientCaFile: OPTION.key,
  allowsAnonymous: OPTION.flag,
});

const OWN: OwnOptions<DirectorOptions> = {
  id: true,
  listen: true,
  bulkPort: true,
  advertiseBulkPort: true,
  advertise: true,
  dataDir: true,
  peers: true,
  join: true,
  tls: true,
  etcd: true,
  etcdHttpWrites: true,
  etcdTls: true,
  services: true,
  groups: true,
  interceptors: true,
  operators: true,
  workersMayCall: true,
  heartbeatMs: true,
  ticketRotationMs: true,
  http: true,
  audit: true,
  logger: true,
};

/** The fraction of the buffer memory that goes to etcd clients, if the director serves them. */
export const ETCD_BUFFER_SHARE = 0.5;
