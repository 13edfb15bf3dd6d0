import { loggableMessage } from './errors/causes.js';
import { loggableError } from './errors/loggable.js';
import type { Logger } from './logger.js';
import { isError } from './realms.js';

/**
 * Wraps any logger that Flotilla writes to. The logger gets errors only as {@link loggableError} copies them, and its exceptions do
 * not reach the code that logs.
 */
export function guardedLogger(logger: Logger): Logger {
  const methodFor =
    (level: keyof Logger) =>
    (fields: object, ...rest: [message: string]) => {
      try {
        logger[level](withLoggableErrors(fields), ...rest);
      } catch {
        // There is nowhere else to report it.
      }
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

function withLoggableErrors(fields: object): object {
  let loggable = fields;
  for (const [key, value] of Object.entries(fields)) {
    // Any value can be thrown.
    const isThrown = key === 'err' || key === 'error' || key === 'cause';
    if (isThrown && typeof value === 'string') loggable = { ...loggable, [key]: loggableMessage(value) };
    else if (isThrown ? Object(value) === value : isError(value))
      loggable = { ...loggable, [key]: loggableError(value) };
  }
  return loggable;
}
