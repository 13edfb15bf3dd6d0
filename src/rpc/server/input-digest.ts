/** Identifies a rejected input, so that a gateway can tell whether its HTTP client has sent that input. */
import { hash } from 'node:crypto';
import { isRecord, LIMITS, objectOf, type RpcError, rejectedInputOf } from '../../base/index.js';
import { encodeMessage, joinedMessage } from '../wire/message.js';

/**
 * Covers the error's text too, because a handler may add to it in place. The order of keys does not count. `undefined` for a large
 * input, whose keys would take long to sort, and for a missing one, which anybody can guess.
 */
export function rejectionDigest(input: unknown, { message, details }: RpcError): string | undefined {
  try {
    if (input === undefined || input === null || bytesOf(input).length > INPUT_BYTES_MAX) return undefined;
    // The rest of a long message is not sent.
    const text = message.slice(0, LIMITS.errorMessageCharsMax - 1);
    return hash('sha256', bytesOf(sortKeys([input, text, details])), 'base64');
  } catch {
    // No message can hold it.
    return undefined;
  }
}

/** Whether the error is a schema's rejection of this input, or of one of its fields. */
export function isRejectionOf(input: unknown, error: RpcError): boolean {
  const digest = rejectedInputOf(error);
  if (digest === undefined) return false;
  const fields = isRecord(input) ? Object.values(input) : [];
  return [input, ...(fields.length > FIELDS_MAX ? [] : fields)].some((part) => rejectionDigest(part, error) === digest);
}

function bytesOf(value: unknown): Uint8Array {
  return joinedMessage(encodeMessage(value, 'input'));
}

/** Returns a copy in which the keys of all plain objects are sorted. */
export function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return objectOf(entries.map(([key, member]) => [key, sortKeys(member)]));
}

const INPUT_BYTES_MAX = 64 * 1024;
/** Each field could be a guess at an internal value. */
const FIELDS_MAX = 16;
