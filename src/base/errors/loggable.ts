/** What of an error may reach a log or a trace: its own message and stack, and nothing that only happens to be attached to it. */
import { isError } from '../realms.js';
import { causesOf, describeThrown, fieldOf, loggableMessage, ownMessage } from './causes.js';

/**
 * Copies an error and its causes without their other properties. Those of a library's error can hold anything, at any depth:
 * an HTTP request with its credentials, a connection's password, or a row. A value that is not an error is described.
 *
 * @param pending the causes that are still to be copied, which ends cycles and limits the size
 */
export function loggableError(thrown: unknown, pending = new Set(causesOf(thrown))): Error | string {
  if (!isError(thrown)) return describeThrown(thrown);
  const copies = (values: readonly unknown[]): (Error | string)[] =>
    values.filter((value) => pending.delete(value)).map((value) => loggableError(value, pending));
  const [cause] = copies([fieldOf(thrown, 'cause')]);
  const members = fieldOf(thrown, 'errors');
  const errors = copies(Array.isArray(members) ? members : [fieldOf(thrown, 'error'), fieldOf(thrown, 'suppressed')]);
  const message = loggableMessage(thrown);
  const name = String(fieldOf(thrown, 'name'));
  const stack = String(fieldOf(thrown, 'stack') ?? '');
  const frames = stack.split('\n').filter((line) => line.startsWith('    at '));
  // Loggers name an error by its class. The original class could show more, as through `toJSON`.
  const className = String(fieldOf(fieldOf(thrown, 'constructor'), 'name') ?? name);
  const Copy = Object.defineProperty(class extends Error {}, 'name', { value: className });
  const copy = new Copy(message);
  const hidden = { name, cause, errors: errors[0] && errors };
  for (const [key, value] of Object.entries(hidden)) {
    if (value !== undefined) Object.defineProperty(copy, key, { value, writable: true, configurable: true });
  }
  const quotesData = message !== ownMessage(thrown) || loggableMessage(stack) !== stack;
  copy.stack = quotesData ? [`${name}: ${message}`, ...frames].join('\n') : stack;
  for (const key of IDENTIFYING_FIELDS) {
    const value = fieldOf(thrown, key);
    if (typeof value === 'string' || typeof value === 'number') Reflect.set(copy, key, value);
  }
  return copy;
}

const IDENTIFYING_FIELDS = ['code', 'reason', 'errno', 'syscall', 'status', 'statusCode', 'failureId', 'failedNode'];
