import { CommanderError } from 'commander';
import {
  deniedIn,
  describeThrown,
  escapeText,
  FlotillaError,
  loggedFailureOf,
  messageOrCause,
  ownMessage,
  RpcError,
} from '../base/index.js';

export const EXIT_OK = 0;
export const EXIT_FAILED = 1;
export const EXIT_USAGE = 2;

/** The command line is wrong: exit code 2. The message names the flag and the allowed values. */
export class UsageError extends Error {
  override readonly name = 'UsageError';
}

/** A failure of the command itself rather than of the library: exit code 1. */
export class CommandFailure extends Error {
  override readonly name = 'CommandFailure';
  /** Lets scripts recognise the failure, such as `KEY_MISSING`. */
  readonly code: string | undefined;

  constructor(message: string, code?: string) {
    super(message);
    this.code = code;
  }
}

/** The exit code for an error. */
export function exitCodeOf(error: unknown): number {
  if (error instanceof CommanderError) return PRINTED_ON_REQUEST.has(error.code) ? EXIT_OK : EXIT_USAGE;
  if (error instanceof UsageError) return EXIT_USAGE;
  if (error instanceof FlotillaError && USAGE_CODES.has(error.code)) return EXIT_USAGE;
  return EXIT_FAILED;
}

/** An error as one line without a newline, which begins like `flotilla: UNAVAILABLE (NO_WORKER): no worker serves a.b`. */
export function errorLine(error: unknown, readMessage = ownMessage): string {
  return `flotilla: ${escapeText(oneLine(errorText(error, readMessage)))}`;
}

/** The object that is printed for an error with `--json`. */
export function errorJson(error: unknown): { readonly error: Readonly<Record<string, unknown>> } {
  const message = oneLine(plainMessage(error));
  if (error instanceof RpcError) {
    const { code, reason, details, retryable, maybeExecuted } = error;
    return {
      error: {
        code,
        reason,
        message,
        retryable,
        maybeExecuted,
        ...(details === undefined ? {} : { details }),
        ...loggedFailureOf(error),
      },
    };
  }
  if (error instanceof FlotillaError) return { error: { code: error.code, message } };
  if (error instanceof CommandFailure && error.code !== undefined) return { error: { code: error.code, message } };
  return { error: { code: exitCodeOf(error) === EXIT_USAGE ? 'USAGE' : 'FAILED', message } };
}

/** The code of a system error, such as `ENOENT`; any other error as text. */
export function systemCode(error: unknown): string {
  return String(error instanceof Error && 'code' in error ? error.code : error);
}

function errorText(error: unknown, readMessage: typeof ownMessage): string {
  if (error instanceof RpcError) return `${error.code} (${error.reason}): ${readMessage(error)}${hintFor(error)}`;
  // The cause is what a pool's module has thrown.
  if (error instanceof FlotillaError && error.code === 'SERVICE_INVALID')
    return `${error.code}: ${describeThrown(error)}`;
  if (error instanceof FlotillaError) return `${error.code}: ${error.message}`;
  if (error instanceof CommandFailure && error.code !== undefined) return `${error.code}: ${error.message}`;
  return plainMessage(error, readMessage);
}

function hintFor({ reason, message, failureId, failedNode }: RpcError): string {
  if (failedNode !== undefined) return `; search the log of ${failedNode} for ${failureId}`;
  if (reason === 'UNAUTHENTICATED' && deniedIn(message) !== undefined) return DENIED_HINT;
  if (reason === 'UNAUTHENTICATED' && message.includes('expired')) return '; see `flotilla certs show`';
  if (reason === 'UNAUTHENTICATED' && message.includes('upgrade')) return '';
  if (reason === 'NO_LEADER' && message.includes('confirmed the read')) return READ_HINT;
  // A handler propagated the error of its own call, so a different caller certificate would not help.
  if (reason === 'FORBIDDEN' && message.startsWith('worker ')) return '';
  return HINTS[reason] ?? '';
}

function plainMessage(error: unknown, readMessage = ownMessage): string {
  return error instanceof CommanderError ? error.message.replace(/^error: /, '') : messageOrCause(error, readMessage);
}

function oneLine(text: string): string {
  return text.trim().replaceAll(/\s*\n\s*/g, ' ');
}

/** Waits for a command to end. `work` resolves to the exit code of the process. */
export type Finish = (work: Promise<number>) => Promise<void>;

/** Hints for command-line users, appended to the library's error messages. */
const HINTS: Readonly<Record<string, string>> = {
  NO_WORKER: '; see `flotilla members`',
  NO_LEADER: '; see `flotilla status`',
  FORBIDDEN:
    '; choose another certificate with --as, such as the operator certificate that `flotilla certs init` creates',
  UNAUTHENTICATED: '; give the certificates of that cluster with --certs',
};
const READ_HINT = '; see `flotilla status`. `flotilla kv` can read possibly stale keys with --consistency eventual';
const DENIED_HINT =
  '; choose another certificate with --as, or let an operator issue a new key and certificate. If the key is safe, `flotilla certs deny ID --undo` accepts it again';
/** Commander throws these codes after it has printed the help or the version that the user asked for. */
const PRINTED_ON_REQUEST: ReadonlySet<string> = new Set(['commander.helpDisplayed', 'commander.version']);
/** Codes of errors that are caused by the arguments of the command. */
const USAGE_CODES: ReadonlySet<string> = new Set(['OPTION_INVALID', 'ADDRESS_INVALID', 'FILTER_INVALID', 'ID_INVALID']);
