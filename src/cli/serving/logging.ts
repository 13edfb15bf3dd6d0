import { appendFile } from 'node:fs/promises';
import { type LoggerOptions, pino, stdSerializers, stdTimeFunctions } from 'pino';
import { escapeLines, guardedLogger, type Logger } from '../../base/index.js';
import type { AuditEntry } from '../../node/index.js';
import { droppedLines, type LogLevel, standardLogger, writeToStderr } from '../../system/index.js';

export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'] as const;

export interface LogOptions {
  readonly level: string;
  /** Fields that are added to every line: role and id of the node. */
  readonly base: Readonly<Record<string, string>>;
}

/** A logger whose level can be changed at run time. */
export interface SwitchableLogger extends Logger {
  /** Toggles between `debug` and the `--log-level` setting. Returns the new level, or `undefined` after `redirect`. */
  switchLevel(): string | undefined;
  /** Passes all further entries to the application's logger, which has its own level. */
  redirect(target: Logger): void;
}

/** Creates a logger that writes to stderr: readable lines on a terminal, one JSON object per line elsewhere. */
export function createLogger(options: LogOptions): SwitchableLogger {
  const usual = loggerAt(options);
  droppedLines.report = (count) => usual.error({ count }, 'lines were dropped: the output was not read');
  let current = usual;
  let isRedirected = false;
  return {
    debug: (fields, message) => current.debug(fields, message),
    info: (fields, message) => current.info(fields, message),
    warn: (fields, message) => current.warn(fields, message),
    error: (fields, message) => current.error(fields, message),
    redirect: (target) => {
      current = withFields(guardedLogger(target), options.base);
      isRedirected = true;
    },
    switchLevel: () => {
      if (isRedirected) return undefined;
      const level = current === usual ? 'debug' : options.level;
      current = current === usual ? loggerAt({ ...options, level }) : usual;
      return level;
    },
  };
}

function withFields(target: Logger, base: LogOptions['base']): Logger {
  return {
    debug: (fields, message) => target.debug({ ...base, ...fields }, message),
    info: (fields, message) => target.info({ ...base, ...fields }, message),
    warn: (fields, message) => target.warn({ ...base, ...fields }, message),
    error: (fields, message) => target.error({ ...base, ...fields }, message),
  };
}

function loggerAt({ level, base }: LogOptions): Logger {
  const options: LoggerOptions = {
    level,
    base,
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (label) => ({ level: label }) },
    // JSON escapes only ASCII control characters.
    hooks: { streamWrite: escapeLines },
    serializers: { error: stdSerializers.err, err: stdSerializers.err },
    // An attached service logs its own fields.
    redact: SECRET_FIELDS.flatMap((name) => [name, `*.${name}`, `*.*.${name}`]),
  };
  if (process.stderr.isTTY) {
    const who = [base.role, base.id].filter((part) => part !== undefined).join(' ');
    return guardedLogger(standardLogger({ level: STANDARD_LEVELS[level] ?? (level as LogLevel), who: () => who }));
  }
  return guardedLogger(pino(options, { write: writeToStderr }));
}

/**
 * Returns a function that appends each entry to a file as one JSON line, in order. A new file is readable only by its
 * owner. The file is reopened for each line, so it can be rotated by renaming.
 */
export function auditFile(file: string, logger: Logger): (entry: AuditEntry) => void {
  let last: Promise<void> = Promise.resolve();
  return (entry) => {
    last = last
      .then(() => appendFile(file, `${escapeLines(JSON.stringify(entry))}\n`, { mode: 0o600 }))
      .catch((error: unknown) => logger.error({ file, error, audit: entry }, 'audit log not written'));
  };
}

const SECRET_FIELDS = ['authorization', 'Authorization', 'cookie', 'password', 'secret', 'token', 'apiKey'];
/** The standard logger lacks these two levels. */
const STANDARD_LEVELS: Readonly<Record<string, LogLevel>> = { trace: 'debug', fatal: 'silent' };
