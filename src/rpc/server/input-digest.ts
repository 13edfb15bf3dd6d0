/** Identifies a rejected input without revealing it, so that a gateway can tell whether its HTTP client has sent that input. */
import { hash } from 'node:crypto';
import { isRecord, objectOf } from '../../base/index.js';
import { encodeMessage, joinedMessage } from '../wire/message.js';

/** The order of keys does not count. `undefined` for a large input, whose digest would block the event loop. */
export function inputDigest(input: unknown): string | undefined {
  try {
    if (joinedMessage(encodeMessage(input, 'input')).length > INPUT_BYTES_MAX) return undefined;
    return hash('sha256', joinedMessage(encodeMessage(sortKeys(input), 'input')), 'base64');
  } catch {
    // No message can hold it.
    return undefined;
  }
}

/** Whether the digest is that of the input, or of one of its fields. */
export function isDigestOfPart(digest: string, input: unknown): boolean {
  const whole = inputDigest(input);
  if (whole === digest) return true;
  if (whole === undefined) return false;
  return isRecord(input) && Object.values(input).some((field) => inputDigest(field) === digest);
}

/** Returns a copy in which the keys of all plain objects are sorted. */
export function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return objectOf(entries.map(([key, member]) => [key, sortKeys(member)]));
}

const INPUT_BYTES_MAX = 64 * 1024;
