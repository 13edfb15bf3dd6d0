import { describeThrown, fieldOf } from './errors/causes.js';
import type { Logger } from './logger.js';

/**
 * Keeps the exceptions of an application's logger from the code that logs. For example, pino throws for a frozen error and for
 * one that contains itself. Such an entry is written again with a plain copy of its error.
 */
export function guardedLogger(logger: Logger): Logger {
  const tryToLog = (level: keyof Logger, fields: object, message: string): boolean => {
    try {
      logger[level](fields, message);
      return true;
    } catch {
      return false;
    }
  };
  const methodFor = (level: keyof Logger) => (fields: object, message: string) => {
    if (!tryToLog(level, fields, message)) tryToLog(level, withPlainErrors(fields), message);
  };
  const guarded = {
    debug: methodFor('debug'),
    info: methodFor('info'),
    warn: methodFor('warn'),
    error: methodFor('error'),
  };
  // An attached service gets this logger, and may use other members of the application's, such as `child`.
  return new Proxy(guarded, {
    get(target, key): unknown {
      if (Object.hasOwn(target, key)) return Reflect.get(target, key);
      const member: unknown = Reflect.get(logger, key);
      return typeof member === 'function' ? member.bind(logger) : member;
    },
  });
}

function withPlainErrors(fields: object): object {
  const plain: Record<string, unknown> = { ...fields };
  for (const key of ['err', 'error']) {
    const error = plain[key];
    if (typeof error === 'object') plain[key] = { message: describeThrown(error), stack: fieldOf(error, 'stack') };
  }
  return plain;
}
