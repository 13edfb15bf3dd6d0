import { type Command, Option } from 'commander';
import { readDenyList } from '../../certs/index.js';
import { loadConfigFile, mergeOptions, type Options } from '../../config/index.js';
import { levelOfEnvironment, readTextSync } from '../../system/index.js';
import { UsageError } from '../failure.js';
import { LOG_LEVELS } from '../serving/logging.js';
import { addressList, duration, filter, identifier, oneOf, wholeNumber } from './flags.js';

/** Flags of every command. */
export interface CommonFlags {
  readonly certs: string;
}

export interface JsonFlags {
  readonly json: boolean;
}

/** Flags of commands that run a node or connect to one. */
export interface NodeFlags extends CommonFlags {
  readonly config?: string;
  readonly logLevel: string;
}

export interface ConnectFlags extends NodeFlags, JsonFlags {
  readonly connect: readonly string[];
  readonly connectTimeout?: number;
  readonly as?: string;
  readonly timeout?: number;
  /** Whether `timeout` was given and limits the whole command. */
  readonly hasCommandTimeout?: boolean;
}

export interface ServingFlags extends NodeFlags {
  readonly watchdog: number;
  readonly audit?: string;
  readonly drainTimeout: number;
  readonly exitWithParent: boolean;
}

export function addCerts(command: Command): Command {
  return command.option('--certs <DIR>', 'directory with the certificates', 'certs');
}

export function addJson(command: Command): Command {
  return command.option('--json', 'print JSON instead of readable text', false);
}

function addNode(command: Command, logLevel: string): Command {
  const what = `lowest level to log to stderr: ${LOG_LEVELS.join(', ')}`;
  const fromEnvironment = process.env.FLOTILLA_LOG ? levelOfEnvironment() : undefined;
  return addCerts(command)
    .option('--config <FILE>', 'TOML file with options; the book lists them (default: none)')
    .option(
      '--log-level <LEVEL>',
      `${what}; also read from FLOTILLA_LOG`,
      oneOf(LOG_LEVELS),
      fromEnvironment ?? logLevel,
    );
}

/** Adds the flags of commands that connect to a cluster. */
export function addConnect(command: Command, defaultId = 'operator if it has a certificate, else client'): Command {
  const what =
    'directors of the cluster; one reachable address is enough; also read from the environment variable FLOTILLA_CONNECT';
  const option = new Option('--connect <HOST:PORT,...>', what)
    .default(['127.0.0.1:7401'], '127.0.0.1:7401')
    .argParser(addressList);
  // An empty variable counts as unset.
  if (process.env.FLOTILLA_CONNECT) option.env('FLOTILLA_CONNECT');
  addNode(command, 'warn')
    .addOption(option)
    .addOption(connectTimeoutFlag())
    .option(
      '--as <ID>',
      `id of the client to connect as; its certificate is ID.crt in the --certs directory, issued by the ca.key there if it is missing (default: ${defaultId})`,
      identifier,
    );
  return addJson(command);
}

function connectTimeoutFlag(): Option {
  const what =
    'time to wait for a director to answer, in milliseconds or with a unit; also read from FLOTILLA_CONNECT_TIMEOUT (default: a few seconds, and where a process listens another 30s, or transport.handshake_timeout_ms if that is longer)';
  const option = new Option('--connect-timeout <MS>', what).argParser(duration('milliseconds', 1, 3_600_000));
  return process.env.FLOTILLA_CONNECT_TIMEOUT ? option.env('FLOTILLA_CONNECT_TIMEOUT') : option;
}

/** The flag `--timeout` of a whole command. If it is given, it also limits connecting. */
export function commandTimeoutFlag(what: string, defaultMs: number): Option {
  return timeoutFlag(what, defaultMs).implies({ hasCommandTimeout: true });
}

/** The flag `--timeout`. @param what what it limits, such as `each call` */
export function timeoutFlag(what: string, defaultMs: number): Option {
  const option = new Option('--timeout <MS>', `timeout for ${what} in milliseconds`);
  return option.argParser(duration('milliseconds', 1, 86_400_000)).default(defaultMs);
}

export function filterFlag(): Option {
  const what = 'call only workers that match, such as role=worker,zone=a (default: any worker)';
  return new Option('--filter <FILTER>', what).argParser(filter);
}

export function drainTimeoutFlag(): Option {
  const what = 'time that in-flight calls have to finish after SIGTERM, in milliseconds; 0 stops immediately';
  return new Option('--drain-timeout <MS>', what)
    .argParser(duration('milliseconds', 1, 3_600_000, 'off'))
    .default(10_000);
}

export interface NodeServingFlags extends ServingFlags {
  readonly bulkPort?: number;
  readonly advertiseBulkPort?: number;
  readonly debugged?: boolean;
}

/** Adds the flags of commands that run one node. */
export function addServingNode(command: Command): Command {
  return addServing(command)
    .addOption(new Option('--debugged', 'run as a node of `up --inspect`').hideHelp())
    .option(
      '--bulk-port <PORT>',
      'second UDP port, for snapshots and large messages; firewalls must allow both ports (default: a free port)',
      wholeNumber(1, 65_535),
    )
    .option(
      '--advertise-bulk-port <PORT>',
      'port at which other nodes reach --bulk-port, if a NAT or a container maps it to another number (default: the same)',
      wholeNumber(1, 65_535),
    );
}

/** Adds the flags of commands that run until they are stopped. */
export function addServing(command: Command, logLevel = 'info'): Command {
  return addNode(command, logLevel)
    .option(
      '--watchdog <SECONDS>',
      'kill a process whose event loop is blocked for this many seconds of CPU time, unless by a handler; 0 turns this off',
      duration('seconds', 0.5, 3_600, 'off'),
      10,
    )
    .option(
      '--audit <FILE>',
      'append a JSON line to this file for each administrative action and each denied call (default: they are logged)',
    )
    .addOption(drainTimeoutFlag())
    .addOption(new Option('--exit-with-parent', 'stop when the parent process exits').hideHelp());
}

/** The options of the `--config` file, merged over its preset. Empty without a file. */
export function optionsOf({ config }: NodeFlags): Options {
  if (config === undefined) return {};
  const { preset, options } = loadConfigFile(config);
  return mergeOptions(preset, options);
}

/**
 * The options of a director or worker that owns its process. Unlike the library, it may set V8 flags, so it forces
 * garbage collections during large transfers unless the file overrides that.
 */
export function servingOptionsOf(flags: NodeFlags & Pick<NodeServingFlags, 'debugged'>): Options {
  const options = mergeOptions(undefined, { transport: { collectAfterBytes: 6 * 1024 * 1024 } }, optionsOf(flags));
  return flags.debugged ? mergeOptions(undefined, options, breakpointTimeouts()) : options;
}

/** The timeouts of the `development` preset. Raft keeps its own, because no director pauses and elections would be slow. */
function breakpointTimeouts(): Options {
  const { raft: _raft, network: _network, reconnect: _reconnect, ...timeouts } = mergeOptions('development', {});
  return timeouts;
}

/** The description of the flag `--http-token`. */
export const HTTP_TOKEN_HELP =
  'file with the bearer token that --http requires for everything but /livez and /readyz (default: none on loopback; elsewhere HTTPS with a client certificate)';

/** The description of the flag `--http-action-token`. */
export const HTTP_ACTION_TOKEN_HELP =
  'file with a separate token that lets the dashboard retry and cancel jobs, and pause and resume queues (default: jobs are read-only)';

/** Reads a token and trims whitespace. @throws UsageError when it is missing or too weak */
function readToken(file: string, flag = '--http-token'): string {
  let text: string;
  try {
    text = readTextSync(file).trim();
  } catch (error) {
    throw new UsageError(`option '${flag}': ${(error as Error).message}`);
  }
  if (/^[\x21-\x7e]{16,}$/.test(text)) return text;
  throw new UsageError(`the token in ${file} must be 16 or more letters, digits and symbols without spaces`);
}

export interface HttpFlags {
  readonly certs: string;
  readonly http?: string;
  readonly httpToken?: string;
}

export const HTTP_HELP =
  'serve /livez, /readyz, /metrics and /status at this address; a port alone means 127.0.0.1 (default: off)';

type HttpMetadataFlag = 'none' | 'read' | 'write';

/** The flag that sets the dashboard's access to metadata keys. */
export function httpMetadata(): Option {
  const what =
    'what the dashboard may do with the key-value store; the permissions of a client certificate limit it further';
  return new Option('--http-metadata <ACCESS>', what).choices(['none', 'read', 'write']).default('read');
}

/** The `http` option of a node. It also rejects certificates on the local deny list. */
export function httpOption({ certs, http, httpToken }: HttpFlags) {
  if (http === undefined) return undefined;
  const token = httpToken === undefined ? undefined : readToken(httpToken);
  const isDenied = (fingerprint: string): boolean => readDenyList(certs).includes(fingerprint);
  return { listen: http, token, isDenied };
}

export interface DashboardFlags extends HttpFlags {
  readonly httpMetadata: HttpMetadataFlag;
  readonly httpActionToken?: string;
}

/** The `http` option of a director. @throws UsageError */
export function directorHttpOption(flags: DashboardFlags) {
  const { httpMetadata: metadata, httpActionToken: file } = flags;
  const http = httpOption(flags);
  if (http === undefined && file !== undefined) throw new UsageError('--http-action-token needs --http');
  const actionToken = file === undefined ? undefined : readToken(file, '--http-action-token');
  return http && { ...http, metadata, actionToken };
}
