import { type Command, Option } from 'commander';
import { formatAddress, isLoopback, parseAddress } from '../../base/index.js';
import { ensureNodeCertificate } from '../../certs/index.js';
import { definedOnly, mergeOptions, type Options } from '../../config/index.js';
import { Director, type DirectorOptions } from '../../director/index.js';
import { letHeapGrow } from '../../system/index.js';
import { type Finish, UsageError } from '../failure.js';
import {
  address,
  addressList,
  durationWithUnit,
  ETCD_HTTP_WRITES,
  etcdAddress,
  httpAddress,
  identifier,
  identifierList,
  peerList,
  reachableAddress,
  size,
  wholeNumber,
} from '../input/flags.js';
import { isOneOfSeveral, missingInputError } from '../input/missing-director-input.js';
import {
  addServingNode,
  type DashboardFlags,
  directorHttpOption,
  HTTP_ACTION_TOKEN_HELP,
  HTTP_HELP,
  HTTP_TOKEN_HELP,
  httpMetadata,
  type NodeServingFlags,
  servingOptionsOf,
} from '../input/shared-options.js';
import { makeDataDirectory } from '../serving/data-directory.js';
import { auditFile, createLogger } from '../serving/logging.js';
import { serveNode } from '../serving/serve-node.js';

interface DirectorFlags extends NodeServingFlags, DashboardFlags, AutoBackupFlags {
  readonly id: string;
  readonly listen: string;
  readonly data?: string;
  readonly inMemory?: boolean;
  readonly peers?: Readonly<Record<string, string>>;
  readonly join?: readonly string[];
  readonly advertise?: string;
  readonly metadataMemory?: number;
  readonly etcd?: string;
  readonly etcdHttpWrites?: boolean;
  readonly etcdCertFile?: string;
  readonly etcdKeyFile?: string;
  readonly etcdClientCaFile?: string;
  readonly etcdAnonymousTls?: boolean;
  readonly etcdMaxRequestBytes?: number;
  readonly etcdMaxTxnOps?: number;
  readonly etcdProgressInterval?: number;
  readonly autoCompact: boolean;
  readonly operators?: readonly string[];
  readonly workersMayCall?: boolean;
}

export function addDirector(program: Command, finish: Finish): void {
  const command = program
    .command('director')
    .description('Run one director. Directors hold the key-value store and the registry of workers, and serve clients.')
    .requiredOption(
      '--id <ID>',
      'node id; its certificate is ID.crt in the --certs directory, issued by the ca.key there if it is missing',
      identifier,
    )
    .requiredOption('--listen <HOST:PORT>', 'UDP address to listen on; port 0 picks a free port', address)
    .option('--data <DIR>', 'data directory, created if missing (default: ID.flotilla in the working directory)')
    .addOption(
      new Option('--in-memory', 'run alone, and lose all data when the process ends (default: off)').conflicts('data'),
    )
    .option(
      '--peers <ID=HOST:PORT,...>',
      'all directors of a new cluster, including this one; give every director the same list; ignored once the data directory belongs to a cluster (default: this director alone)',
      peerList,
    )
    .option(
      '--join <HOST:PORT,...>',
      'directors of the running cluster that this director was added to with `flotilla member add`; ignored once it has joined (default: none)',
      addressList,
    )
    .option(
      '--advertise <HOST:PORT>',
      'address at which other nodes reach it (default: its entry in --peers, else the address it listens on)',
      reachableAddress,
    )
    .option(
      '--metadata-memory <SIZE>',
      'memory for keys and values, such as 2GiB; writes beyond it are rejected (default: half the memory of the machine or container)',
      size(),
    )
    .option('--http <HOST:PORT>', `${HTTP_HELP}, with the dashboard at /`, httpAddress)
    .option('--http-token <FILE>', HTTP_TOKEN_HELP)
    .option('--http-action-token <FILE>', HTTP_ACTION_TOKEN_HELP)
    .addOption(httpMetadata())
    .option(
      '--no-auto-compact',
      'keep the history of the key-value store until a client compacts it, as Kubernetes does (default: the leader compacts it)',
    )
    .addOption(new Option('--workers-may-call', 'allow nested calls by default; for `flotilla up`').hideHelp())
    .option(
      '--operators <ID,...>',
      'ids of the client certificates that administer the cluster, unless a `flotilla access` rule overrides this; give every director the same list (default: operator)',
      identifierList,
    );
  addServingNode(addBackupFlags(addEtcdFlags(command)))
    .exitOverride((error) => {
      // Commander names only the first missing flag.
      if (error.code !== 'commander.missingMandatoryOptionValue') throw error;
      throw missingInputError(command.opts<DirectorFlags>(), program.args);
    })
    .action((flags: DirectorFlags) => finish(runDirector(flags)));
}

function addEtcdFlags(command: Command): Command {
  return command
    .option('--etcd <HOST:PORT>', ETCD, etcdAddress)
    .option('--etcd-http-writes', ETCD_HTTP_WRITES)
    .option('--etcd-cert-file <FILE>', "server certificate presented to etcd clients (default: the director's)")
    .option('--etcd-key-file <FILE>', 'key of --etcd-cert-file (default: the key of the director)')
    .option(
      '--etcd-client-ca-file <FILE>',
      'additional certificate authorities for etcd clients; the common name of such a certificate is the etcd user (default: none)',
    )
    .option(
      '--etcd-anonymous-tls',
      'etcd clients may use TLS without a certificate; they are client:etcd unless they log in (default: they need one)',
    )
    .option('--etcd-max-request-bytes <SIZE>', 'maximum size of an etcd request (default: 1.5MiB)', size())
    .option(
      '--etcd-max-txn-ops <N>',
      'maximum number of operations in an etcd transaction (default: 128)',
      wholeNumber(1, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--etcd-progress-interval <DURATION>',
      'interval of progress notifications for idle etcd watches that ask for them (default: 5s)',
      durationWithUnit,
    );
}

/** The options set by the metadata flags. Other options keep their values from the configuration file. */
function metadataOptions(flags: DirectorFlags): Options {
  const etcd = definedOnly({
    requestBytesMax: flags.etcdMaxRequestBytes,
    txnOpsMax: flags.etcdMaxTxnOps,
    progressIntervalMs: flags.etcdProgressInterval,
  });
  return {
    metadata: { etcd, ...definedOnly({ memoryBytesMax: flags.metadataMemory }) },
    ...(flags.autoCompact ? {} : { raft: { history: { autoCompact: false } } }),
  };
}

const ETCD =
  'serve the key-value store to etcd v3 clients at this address; a port alone means 127.0.0.1 (default: off)';

async function runDirector(flags: DirectorFlags): Promise<number> {
  checkMembership(flags);
  letHeapGrow();
  const { id, listen, certs, bulkPort, join, advertise, operators, etcd, etcdHttpWrites } = flags;
  const options = mergeOptions(undefined, servingOptionsOf(flags), {
    ...backupOptions(flags),
    ...metadataOptions(flags),
  });
  const logger = createLogger({ level: flags.logLevel, base: { role: 'director', id } });
  const audit = flags.audit === undefined ? undefined : auditFile(flags.audit, logger);
  const tls = await ensureNodeCertificate({ dir: certs, role: 'director', id });
  const dataDir = flags.inMemory ? undefined : (flags.data ?? `${id}.flotilla`);
  if (dataDir !== undefined) makeDataDirectory(dataDir);
  const http = directorHttpOption(flags);
  const own = {
    id,
    listen,
    bulkPort,
    advertiseBulkPort: flags.advertiseBulkPort,
    advertise,
    dataDir,
    peers: peersOf(flags),
    join,
    tls,
    operators,
    workersMayCall: flags.workersMayCall,
    etcd,
    etcdHttpWrites,
    etcdTls: {
      certFile: flags.etcdCertFile,
      keyFile: flags.etcdKeyFile,
      clientCaFile: flags.etcdClientCaFile,
      allowsAnonymous: flags.etcdAnonymousTls,
    },
    logger,
    audit,
    http,
  };
  return await serveNode({
    role: 'director',
    flags,
    logger,
    start: () => Director.start({ ...options, ...own }),
    ready: ({ etcdAddress, dashboardUrl }) => ({
      ...(dashboardUrl === undefined ? {} : { dashboard: dashboardUrl }),
      ...(etcdAddress === undefined ? {} : { etcd: formatAddress(etcdAddress) }),
    }),
  });
}

/** @throws UsageError when the flags contradict each other */
function checkMembership(flags: DirectorFlags): void {
  const { id, peers, join } = flags;
  if (peers !== undefined && join !== undefined) {
    throw new UsageError(
      "option '--peers' is for a new cluster, option '--join' for a running one: give only one of them",
    );
  }
  if (peers !== undefined && peers[id] === undefined) {
    throw new UsageError(`option '--peers' does not include this director: add ${id}=HOST:PORT`);
  }
  if (flags.inMemory && isOneOfSeveral(flags)) {
    throw new UsageError(
      "remove option '--in-memory': a director that can lose its log and votes must not join others",
    );
  }
}

/**
 * Without peers, a director with an empty directory first waits for a cluster of which it may have been a member. One on loopback
 * with the default directory is its own peer and skips that wait. It still stops if such a cluster dials it.
 */
export function peersOf({ id, listen, advertise, data, peers, join }: DirectorFlags): DirectorOptions['peers'] {
  const isLocal = advertise === undefined && isLoopback(parseAddress(listen).host);
  if (!isLocal || data !== undefined || join !== undefined) return peers;
  return peers ?? (async (own) => ({ [id]: own }));
}

/** Flags for the `backup` options. They override the `--config` file. */
interface AutoBackupFlags {
  readonly backupFolder?: string;
  readonly backupCommand?: string;
  readonly backupInterval?: number;
  readonly backupKeep?: number;
  readonly backupKeepFor?: number;
}

function addBackupFlags(command: Command): Command {
  return command
    .option(
      '--backup-folder <DIR>',
      'write scheduled backups to this directory, and verify each; give it to all directors (default: none)',
    )
    .option(
      '--backup-command <COMMAND>',
      'run this in a shell for each scheduled backup, with its path as FLOTILLA_BACKUP (default: none)',
    )
    .option(
      '--backup-interval <TIME>',
      'time between two scheduled backups, such as 30m (default: 6h)',
      durationWithUnit,
    )
    .option('--backup-keep <COUNT>', 'number of backups to keep (default: 28)', wholeNumber(1, 1_000_000))
    .option(
      '--backup-keep-for <TIME>',
      'remove backups older than this, such as 30d (default: no age limit)',
      durationWithUnit,
    );
}

function backupOptions(flags: AutoBackupFlags): Options {
  const { backupFolder: folder, backupCommand: command, backupInterval: intervalMs } = flags;
  const { backupKeep: keepCount, backupKeepFor: keepMs } = flags;
  const backup = definedOnly({ folder, command, intervalMs, keepCount, keepMs });
  return Object.keys(backup).length === 0 ? {} : { backup };
}
