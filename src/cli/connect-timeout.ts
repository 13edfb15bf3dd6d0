/** How long a command waits for a director, and what it advises when none has answered. */
import { isSilence } from '../admin/index.js';
import { formatDuration, RpcError } from '../base/index.js';
import { parseTransportOptions } from '../config/index.js';
import { type ConnectFlags, optionsOf } from './input/shared-options.js';
import { printError } from './output/print.js';
import { checkPorts, type PortState } from './port-check.js';

/** One attempt to connect. */
export interface ConnectAttempt {
  readonly timeoutMs: number;
  /** Whether the director may be slow, so that no shorter timeout should end the attempt. */
  readonly isPatient: boolean;
}

export interface WaitOptions {
  /** The timeout of the first attempt if `--connect-timeout` is not given. Default 5,000. */
  readonly firstMs?: number | undefined;
  readonly checkPorts?: typeof checkPorts;
  readonly report?: (line: string) => void;
}

/**
 * Calls `connect` with the timeout of `--connect-timeout`. Without that flag, a short attempt comes first, so that the
 * command fails quickly where nothing listens. A longer one follows if a process has the port, or if that is unknown and
 * `transport.handshakeTimeoutMs` is longer. Together they do not exceed a given `--timeout`.
 *
 * @throws everything that `connect` throws; `CONNECT_FAILED` includes advice
 */
export async function waitForDirector<T>(
  flags: ConnectFlags,
  connect: (attempt: ConnectAttempt) => Promise<T>,
  { firstMs = FIRST_MS, checkPorts: check = checkPorts, report = printError }: WaitOptions = {},
): Promise<T> {
  const run = async (attempt: ConnectAttempt): Promise<T> => {
    try {
      return await connect(attempt);
    } catch (error) {
      if (!(error instanceof RpcError) || error.reason !== 'CONNECT_FAILED') throw error;
      const { message, cause } = error;
      if (cause instanceof RpcError && !isSilence(cause)) throw connectFailed(`${message}; ${NOT_READY_ADVICE}`, error);
      const port = await check(flags.connect);
      const timeoutMs = attempt.isPatient ? 0 : secondAttemptMs(flags, port, attempt.timeoutMs);
      if (timeoutMs <= 0) throw connectFailed(explain(message, port, flags, attempt), error);
      // With --json, scripts parse stderr.
      if (!flags.json)
        report(`flotilla: no director has answered yet; waiting up to ${formatDuration(timeoutMs)} more`);
      return await run({ timeoutMs, isPatient: true });
    }
  };
  const timeoutMs = Math.min(flags.connectTimeout ?? firstMs, commandTimeoutMs(flags));
  return await run({ timeoutMs, isPatient: flags.connectTimeout !== undefined });
}

/** How long a director that is known to be there may take to answer. */
export function answerTimeoutMs(flags: ConnectFlags): number {
  const timeoutMs = flags.connectTimeout ?? Math.max(SLOW_DIRECTOR_MS, handshakeTimeoutMs(flags));
  return Math.min(timeoutMs, commandTimeoutMs(flags));
}

function secondAttemptMs(flags: ConnectFlags, port: PortState, waitedMs: number): number {
  const leftMs = commandTimeoutMs(flags) - waitedMs;
  if (port === 'open') return Math.min(answerTimeoutMs(flags), leftMs);
  const configuredMs = handshakeTimeoutMs(flags);
  return port === 'unknown' && configuredMs > waitedMs ? Math.min(configuredMs, leftMs) : 0;
}

function handshakeTimeoutMs(flags: ConnectFlags): number {
  return parseTransportOptions(optionsOf(flags).transport).handshakeTimeoutMs;
}

/** The default of `--timeout` does not limit connecting, because it would override the configuration. */
function commandTimeoutMs({ timeout, hasCommandTimeout }: ConnectFlags): number {
  return hasCommandTimeout === true && timeout !== undefined ? timeout : Number.POSITIVE_INFINITY;
}

/** The message of a final failure. Where the port is closed, that replaces the transport's guesses. */
function explain(message: string, port: PortState, flags: ConnectFlags, { timeoutMs }: ConnectAttempt): string {
  if (port === 'closed') return `${message.replace(GUESSED_CAUSE, '')}; ${NO_CLUSTER_ADVICE}`;
  if (NETWORK_CAUSE.test(message)) return message;
  const isCut = flags.hasCommandTimeout === true && timeoutMs !== flags.connectTimeout;
  const wait = `wait longer with ${isCut ? '--timeout and ' : ''}--connect-timeout`;
  if (port === 'unknown') return `${message}; it may be slow, paused or unreachable: check --connect, or ${wait}`;
  return `${message}; a process listens there, but does not answer in time: it may be slow or paused; ${wait}`;
}

function connectFailed(message: string, cause: RpcError): RpcError {
  return RpcError.of('CONNECT_FAILED', message, { cause });
}

const GUESSED_CAUSE = /: no connection to director \S+: (?:no answer:|no response yet).*$/;
/** The transport names these only on evidence, and waiting does not help. */
const NETWORK_CAUSE = /packets too large|answers from another address/;
const NO_CLUSTER_ADVICE =
  'nothing listens there: start a cluster with `flotilla up`, or give its address with --connect and its certificates with --certs';
const NOT_READY_ADVICE = 'the director is running: see `flotilla status`, or wait longer with --connect-timeout';
const FIRST_MS = 5_000;
const SLOW_DIRECTOR_MS = 30_000;
