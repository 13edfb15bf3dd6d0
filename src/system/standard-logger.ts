import { type InspectOptions, inspect } from 'node:util';
import {
  causesOf,
  describeThrown,
  escapeLines,
  escapeText,
  isError,
  type Logger,
  messageOrCause,
  Quota,
} from '../base/index.js';
import { writeToStderr } from './bounded-output.js';
import { setTimeout } from './time/real-timers.js';

/** The lowest level that is logged. */
export type LogLevel = (typeof LOG_LEVELS)[number];

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error', 'silent'] as const;

export interface StandardLoggerOptions {
  /** Default: the environment variable `FLOTILLA_LOG`, or `warn` without it. */
  readonly level?: LogLevel | undefined;
  /** Names the node in every line, for example `worker w1`. */
  readonly who?: (() => string) | undefined;
  /** Default: writes to standard error. */
  readonly write?: ((text: string) => void) | undefined;
}

/**
 * The default logger of nodes and clients. It writes readable lines to standard error, for example `11:42:03.120 error
 * flotilla worker w1: handler failed (method=greet.hello)`, with an error's stack below its line. Beyond 100 lines per
 * second with the same message, or 200 in total, it drops lines and reports how many, so that a handler that always fails
 * neither fills the disk nor hides other lines. Lines with a `caller` field count by caller instead of by message.
 */
export function standardLogger(options: StandardLoggerOptions = {}): Logger {
  const { who = () => '', write = writeToStderr } = options;
  const lowest = LOG_LEVELS.indexOf(options.level ?? levelOfEnvironment(write));
  const limited = new LimitedWriter(write);
  const at = (level: LogLevel): Logger['warn'] => {
    if (LOG_LEVELS.indexOf(level) < lowest) return () => undefined;
    return (fields, message) => limited.write(sourceOf(fields, message), () => logLine(level, who(), fields, message));
  };
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}

/**
 * Formats one entry: a line, and the stacks of any errors in its fields. Stacks are indented, so none can pose as an
 * entry.
 */
function logLine(level: LogLevel, who: string, fields: object, message: string): string {
  const errors: string[] = [];
  const rest: string[] = [];
  for (const [key, value] of Object.entries(fields)) {
    if (isError(value)) errors.push(`${escapeLines(errorText(value)).replace(/^/gm, '  ')}\n`);
    else if (value !== undefined)
      rest.push(`${key}=${typeof value === 'string' ? value : inspectSafely(value, ONE_LINE)}`);
  }
  const time = new Date().toISOString().slice(11, 23);
  const node = who === '' ? 'flotilla' : `flotilla ${who}`;
  const details = rest.length === 0 ? '' : ` (${rest.join(', ')})`;
  return `${time} ${level.padEnd(5)} ${escapeText(`${node}: ${message}${details}`)}\n${errors.join('')}`;
}

/** `inspect` omits deeply nested causes. A greater depth would also print the requests and sockets that errors refer to. */
function errorText(error: Error): string {
  const text = inspectSafely(error, {});
  const isShown = (cause: unknown): boolean => text.includes(messageOrCause(cause).split('\n', 1)[0] ?? '');
  const rootCauses = causesOf(error).filter((cause) => causesOf(cause).length === 0);
  return rootCauses.every(isShown) ? text : `${text}\nwith all causes: ${describeThrown(error)}`;
}

function inspectSafely(value: unknown, options: InspectOptions): string {
  try {
    const text = inspect(value, options);
    // With `--frozen-intrinsics`, Node.js takes a plain `Error` for an ordinary object, and omits its message and stack.
    return isError(value) && text.startsWith('{') ? `${value.stack} ${text}` : text;
  } catch {
    return describeThrown(value);
  }
}

function sourceOf(fields: object, message: string): string {
  const { caller } = fields as { readonly caller?: unknown };
  return typeof caller === 'string' ? caller : message;
}

/** Writes at most `LINES_PER_SECOND_MAX` entries in a second. A source gets half of what the others leave. */
class LimitedWriter {
  private readonly out: (text: string) => void;
  private written = new Quota(LINES_PER_SECOND_MAX);
  private dropped = 0;
  private timer: NodeJS.Timeout | undefined;

  constructor(out: (text: string) => void) {
    this.out = out;
  }

  write(source: string, text: () => string): void {
    this.timer ??= setTimeout(() => this.nextSecond(), 1_000).unref();
    if (this.written.take(source)) this.out(text());
    else this.dropped += 1;
  }

  private nextSecond(): void {
    if (this.dropped > 0) this.out(`flotilla: ${this.dropped} more log lines were dropped in the last second\n`);
    this.written = new Quota(LINES_PER_SECOND_MAX);
    this.dropped = 0;
    this.timer = undefined;
  }
}

/** The level in `FLOTILLA_LOG`. An invalid value is reported once and does not stop the program. */
export function levelOfEnvironment(write: (text: string) => void = writeToStderr): LogLevel {
  const given = process.env.FLOTILLA_LOG ?? '';
  const wanted = given.trim().toLowerCase() || 'warn';
  const level = LOG_LEVELS.find((known) => known === wanted) ?? LEVEL_ALIASES.get(wanted);
  if (level === undefined && given !== reportedLevel) {
    reportedLevel = given;
    const problem = `FLOTILLA_LOG is ${JSON.stringify(given)}; allowed: ${LOG_LEVELS.join(', ')}; using warn`;
    write(logLine('warn', '', {}, problem));
  }
  return level ?? 'warn';
}

let reportedLevel: string | undefined;
/** Level names used by other loggers. */
const LEVEL_ALIASES: ReadonlyMap<string, LogLevel> = new Map([
  ['trace', 'debug'],
  ['warning', 'warn'],
  ['fatal', 'silent'],
  ['off', 'silent'],
  ['none', 'silent'],
]);
const ONE_LINE = { breakLength: Number.POSITIVE_INFINITY, depth: 3 };
const LINES_PER_SECOND_MAX = 200;
