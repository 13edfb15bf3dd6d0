import { describeThrown, fieldOf } from './errors/causes.js';
import type { Logger } from './logger.js';

type Entry = [fields: object, message: string];

/**
 * Keeps the exceptions of an application's logger from the code that logs. For example, pino throws for a frozen error and for
 * one that contains itself. Such an entry is written again with a plain copy of its error.
 */
export function guardedLogger(logger: Logger): Logger {
  const tryToLog = (level: keyof Logger, ...entry: Entry): boolean => {
    try {
      logger[level](...entry);
      return true;
    } catch {
      return false;
    }
  };
  const methodFor =
    (level: keyof Logger) =>
    (...entry: Entry) => {
      if (tryToLog(level, ...entry)) return;
      const [fields, message] = entry;
      tryToLog(level, withPlainErrors(fields), message);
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
    set: (target, key, value) => Reflect.set(Object.hasOwn(target, key) ? target : logger, key, value),
    has: (_, key) => key in logger,
    getPrototypeOf: () => Reflect.getPrototypeOf(logger),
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
