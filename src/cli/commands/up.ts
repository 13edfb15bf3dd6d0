import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { formatAddress, messageOf, parseAddress } from '../../base/index.js';
import { initCertificates } from '../../certs/index.js';
import { bufferAllOutput } from '../../system/index.js';
import { grantCommand, grantToWorkers, requiredPermissions } from '../../worker/index.js';
import { withAdmin } from '../connect-client.js';
import { EXIT_FAILED, EXIT_OK, EXIT_USAGE, errorLine, type Finish, UsageError } from '../failure.js';
import { address, ETCD_HTTP_WRITES, etcdAddress, httpAddress, wholeNumber } from '../input/flags.js';
import { addServiceFlags, type ServiceFlags, serviceArgs } from '../input/service-flags.js';
import {
  addServing,
  type DashboardFlags,
  directorHttpOption,
  HTTP_ACTION_TOKEN_HELP,
  HTTP_TOKEN_HELP,
  httpMetadata,
  optionsOf,
  type ServingFlags,
} from '../input/shared-options.js';
import { print, printError } from '../output/print.js';
import { loadServices } from '../serving/load-services.js';
import { type Ready, readyLine } from '../serving/ready-line.js';
import { parentRequest, StopRequest } from '../serving/stop-request.js';
import { askRules } from '../supervise/ask-rules.js';
import { ClusterData } from '../supervise/cluster-data.js';
import { DebugPorts } from '../supervise/debug-ports.js';
import { EndedEarly, LocalCluster, type ProcessSpec } from '../supervise/local-cluster.js';
import { SourceWatcher } from '../supervise/watch-sources.js';

interface UpFlags extends ServingFlags, ServiceFlags, DashboardFlags {
  readonly directors: number;
  readonly workers: number;
  readonly listen: string;
  readonly data?: string;
  readonly watch?: boolean;
  readonly inspect?: string;
  readonly http: string;
  readonly etcd?: string | true;
  readonly etcdHttpWrites?: boolean;
}

export function addUp(program: Command, finish: Finish): void {
  const command = program
    .command('up')
    .description('Run a local cluster of separate processes until Ctrl-C. A process that exits is restarted.')
    .option('--directors <N>', 'number of directors: d1, d2, ...', wholeNumber(1, 9), 1)
    .option('--workers <N>', 'number of workers: w1, w2, ..., each on a free port', wholeNumber(0, 256), 3)
    .option(
      '--listen <HOST:PORT>',
      'UDP address of d1; the other directors use the following ports; with port 0 all use free ports',
      address,
      DEFAULT_LISTEN,
    )
    .option(
      '--data <DIR>',
      'directory in which the directors keep their data between runs (default: a temporary directory, removed at the end)',
    )
    .option(
      '--watch',
      'replace the workers, without failing a call, when a source file changes in the package of --service or --setup, or in a workspace package that they import',
      false,
    )
    .addOption(
      new Option(
        '--inspect [HOST:PORT]',
        'accept a debugger for w1 at this address, and for other workers and pools of processes on the following ports; a port alone means 127.0.0.1; --workers then defaults to 1 (default: off)',
      )
        .preset(DEFAULT_INSPECT)
        .argParser(httpAddress)
        .implies({ workers: 1 }),
    )
    .option(
      '--http <HOST:PORT>',
      'serve the dashboard, /livez, /readyz, /metrics and /status of d1 at this address, and those of the other directors on the following ports; a port alone means 127.0.0.1, and port 0 picks free ports',
      httpAddress,
      DEFAULT_HTTP,
    )
    .option('--http-token <FILE>', HTTP_TOKEN_HELP)
    .option('--http-action-token <FILE>', HTTP_ACTION_TOKEN_HELP)
    .addOption(httpMetadata())
    .option(
      '--etcd [HOST:PORT]',
      `serve the key-value store to etcd v3 clients: d1 at this address, the other directors on the following ports (default: off; without an address ${DEFAULT_ETCD})`,
      etcdAddress,
    )
    .option('--etcd-http-writes', ETCD_HTTP_WRITES);
  addServing(addServiceFlags(command), 'warn').action((flags: UpFlags) => finish(runUp(flags)));
}

async function runUp(flags: UpFlags): Promise<number> {
  checkPorts(flags);
  const modules = [flags.service, flags.setup].filter((file) => file !== undefined);
  if (flags.watch && modules.length === 0) throw new UsageError('--watch needs --service FILE');
  if (flags.inspect !== undefined && flags.workers === 0) throw new UsageError('--inspect needs at least 1 worker');
  const watcher = flags.watch ? new SourceWatcher(modules) : undefined;
  bufferAllOutput();
  // Mistakes in the options or the service file are reported here once, instead of by every process.
  optionsOf(flags);
  directorHttpOption(flags);
  const permissions = await currentPermissions(flags, watcher);
  const debugPorts = flags.inspect === undefined ? undefined : await DebugPorts.open(flags.inspect, workerIds(flags));
  await makeCertificates(flags);
  const { directors, listen, data: dir } = flags;
  const data = await ClusterData.open({ dir, directors, listen, isListenGiven: listen !== DEFAULT_LISTEN });
  try {
    return await runCluster(flags, { data, permissions, watcher, debugPorts });
  } finally {
    data.remove();
  }
}

/** What is prepared before the first node starts. */
interface Prepared {
  readonly data: ClusterData;
  readonly permissions: readonly string[];
  readonly watcher: SourceWatcher | undefined;
  readonly debugPorts: DebugPorts | undefined;
}

async function runCluster(flags: UpFlags, { data, permissions, watcher, debugPorts }: Prepared): Promise<number> {
  const reloadModules = () => currentPermissions(flags, watcher).finally(() => watcher?.extend());
  const cluster = new LocalCluster({
    directors: [...data.addresses.keys()].map((id, index) => directorSpec(flags, data, id, index)),
    prepare: async (ready, isReload) => grant(flags, ready, isReload ? await reloadModules() : permissions),
    workers: (ready, isReload) =>
      // Old and new workers overlap, so the new ones get a random suffix.
      workerIds(flags).map((id) => ({
        ...workerSpec(flags, ready, id, isReload ? '-*' : ''),
        debugging: debugPorts?.forWorker(id),
      })),
    stopTimeoutMs: flags.drainTimeout + STOP_GRACE_MS,
  });
  const onForce = (): void => {
    cluster.kill();
    data.remove();
  };
  const stop = new StopRequest({ parent: parentRequest(flags), onForce });
  try {
    await watcher?.start(cluster);
    const starting = cluster.start();
    const first = await Promise.race([starting, stop.requested]);
    if (typeof first === 'string') starting.catch(() => undefined);
    else {
      announce(flags, first);
      await stop.requested;
    }
    await cluster.stop();
    return EXIT_OK;
  } catch (error) {
    await cluster.stop();
    if (!(error instanceof EndedEarly)) throw error;
    printError(errorLine(error));
    return error.exitCode === EXIT_USAGE ? EXIT_USAGE : EXIT_FAILED;
  } finally {
    watcher?.close();
  }
}

/** Loads the module in a child process, so that none of its code, memory or programs remain in this one. */
async function currentPermissions(flags: UpFlags, watcher: SourceWatcher | undefined): Promise<readonly string[]> {
  const onFiles = watcher?.follow.bind(watcher);
  if (flags.service === undefined) {
    if (flags.setup !== undefined) await askRules(flags, onFiles);
    return requiredPermissions(await loadServices(flags));
  }
  const { required } = await askRules(flags, onFiles);
  return required.filter((right) => !right.startsWith('call:'));
}

/** @throws UsageError when the directors would need ports above 65535 */
function checkPorts({ directors, listen, http, etcd }: UpFlags): void {
  for (const [option, at] of [
    ['listen', listen],
    ['http', http],
    ['etcd', etcd === undefined ? undefined : etcdOf(etcd).replace(SCHEME, '')],
  ] as const) {
    if (at === undefined || parseAddress(at).port + directors - 1 <= PORT_MAX) continue;
    throw new UsageError(
      `option '--${option}' is '${at}', which leaves fewer than ${directors} ports for the directors`,
    );
  }
}

async function makeCertificates({ certs, directors, workers }: UpFlags): Promise<void> {
  if (existsSync(join(certs, 'ca.crt'))) return;
  await initCertificates({ dir: certs, directors, workers, clients: 1 });
  printError(`flotilla: created development certificates in ${certs}`);
}

/** Gives the workers the permissions that their actors, partitions and schedules need. */
async function grant(flags: UpFlags, directors: readonly Ready[], permissions: readonly string[]): Promise<void> {
  if (permissions.length === 0) return;
  const connect = directors.map((director) => localAddressOf(director.address));
  try {
    await withAdmin({ ...flags, connect, json: false }, (admin) => grantToWorkers(admin, permissions));
  } catch (error) {
    printError(`flotilla: the workers need permissions (${messageOf(error)}); run \`${grantCommand(permissions)}\``);
  }
}

function announce({ directors, workers }: UpFlags, [director]: readonly Ready[]): void {
  if (director === undefined) return;
  const { id: _id, role: _role, address: directorAddress, ...more } = director;
  const fields = { directors: String(directors), workers: String(workers), ...more };
  print(readyLine({ role: 'cluster', id: 'local', address: directorAddress, ...fields }));
}

function directorSpec(flags: UpFlags, data: ClusterData, id: string, index: number): ProcessSpec {
  const listen = data.addresses.get(id) ?? flags.listen;
  const peers = [...data.addresses].map(([peer, at]) => `${peer}=${localAddressOf(at)}`);
  return {
    name: `director ${id}`,
    args: (last) => [
      'director',
      ...['--id', id],
      ...['--listen', listen],
      ...['--data', data.of(id)],
      ...['--peers', peers.join(',')],
      '--workers-may-call',
      ...['--http', last?.http ?? offsetPort(flags.http, index), '--http-metadata', flags.httpMetadata],
      ...(flags.httpToken === undefined ? [] : ['--http-token', flags.httpToken]),
      ...(flags.httpActionToken === undefined ? [] : ['--http-action-token', flags.httpActionToken]),
      ...(flags.etcd === undefined ? [] : ['--etcd', etcdAt(etcdOf(flags.etcd), index, last?.etcd)]),
      ...(flags.etcdHttpWrites === true ? ['--etcd-http-writes'] : []),
      ...servingArgs(flags),
    ],
  };
}

function workerIds({ workers }: UpFlags): string[] {
  return Array.from({ length: workers }, (_, index) => `w${index + 1}`);
}

function workerSpec(flags: UpFlags, directors: readonly Ready[], id: string, suffix: string): ProcessSpec {
  const { host } = parseAddress(flags.listen);
  const anyPort = formatAddress({ host, port: 0 });
  return {
    name: `worker ${id}`,
    args: (last) => [
      'worker',
      ...['--id', last?.id ?? id + suffix],
      // A restarted worker keeps its address, so that clients find it immediately. If the port is taken, that start
      // fails and the next one picks a free port.
      ...['--listen', last?.address ?? anyPort],
      ...['--join', directors.map((director) => localAddressOf(director.address)).join(',')],
      ...serviceArgs(flags),
      ...servingArgs(flags),
    ],
  };
}

/** A restarted director keeps its port. */
function etcdAt(first: string, index: number, last: string | undefined): string {
  return last === undefined ? offsetPort(first, index) : `${SCHEME.exec(first)?.[0] ?? ''}${last}`;
}

function etcdOf(flag: string | true): string {
  return flag === true ? DEFAULT_ETCD : flag;
}

/** Adds `index` to the port of an address. Port 0 stays 0: each process then picks a free port. */
function offsetPort(first: string, index: number): string {
  const [scheme = ''] = SCHEME.exec(first) ?? [];
  const { host, port } = parseAddress(first.slice(scheme.length));
  return scheme + formatAddress({ host, port: port === 0 ? 0 : port + index });
}

/** The address at which local processes reach a director: loopback when it listens on all interfaces. */
function localAddressOf(listening: string): string {
  return listening.replace(/^0\.0\.0\.0:/, '127.0.0.1:').replace(/^\[::\]:/, '[::1]:');
}

function servingArgs({ certs, config, logLevel, watchdog, drainTimeout, audit, inspect }: UpFlags): string[] {
  return [
    ...['--certs', certs],
    ...(config === undefined ? [] : ['--config', config]),
    ...['--log-level', logLevel],
    ...['--watchdog', String(watchdog)],
    ...['--drain-timeout', String(drainTimeout)],
    ...(audit === undefined ? [] : ['--audit', audit]),
    ...(inspect === undefined ? [] : ['--debugged']),
  ];
}

/** Time for a process to exit after its drain, before it is killed. */
const STOP_GRACE_MS = 5_000;
const PORT_MAX = 65_535;
const SCHEME = /^https?:\/\//;
const DEFAULT_LISTEN = '127.0.0.1:7401';
const DEFAULT_HTTP = '127.0.0.1:0';
/** Where debuggers look for Node.js. */
const DEFAULT_INSPECT = '127.0.0.1:9229';
/** etcd's standard client port. */
const DEFAULT_ETCD = '127.0.0.1:2379';
