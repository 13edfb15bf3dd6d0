/**
 * Flotilla's own keys in the key-value store: those of actors, partitions, schedules, locks and elections. Only a request or a
 * permission that names them, by lying entirely within their prefix, reaches them.
 */
import type { KeyInterval } from './range-permission.js';

export const OWN_PREFIX = 'flotilla/';
/** The prefixes of locks and elections, whose queues clients join themselves. */
export const QUEUE_PREFIXES = [`${OWN_PREFIX}locks/`, `${OWN_PREFIX}elections/`];

/** Whether a range lies entirely within a prefix that ends with a slash. */
export function isWithin(prefix: string, { from, to }: KeyInterval): boolean {
  return from.startsWith(prefix) && to !== undefined && to <= endOf(prefix);
}

/** Whether a range has keys with a prefix that ends with a slash. */
export function touches(prefix: string, { from, to }: KeyInterval): boolean {
  return from < endOf(prefix) && (to === undefined || to > prefix);
}

/** Whether a range covers own keys without naming them. */
export function skipsOwnKeys(range: KeyInterval): boolean {
  return touches(OWN_PREFIX, range) && !isWithin(OWN_PREFIX, range);
}

/** What a user's range reaches: the range itself, or its parts before and after the own keys. */
export function reachedParts(range: KeyInterval): readonly [KeyInterval] | readonly [KeyInterval, KeyInterval] {
  if (!skipsOwnKeys(range)) return [range];
  const before = { from: range.from, to: OWN_PREFIX };
  const after = { from: endOf(OWN_PREFIX), to: range.to };
  if (range.from >= OWN_PREFIX) return [after];
  return range.to !== undefined && range.to <= after.from ? [before] : [before, after];
}

/** `0` is the character after the slash. */
function endOf(prefix: string): string {
  return `${prefix.slice(0, -1)}0`;
}
