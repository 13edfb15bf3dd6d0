/** A result replaces its job's input. A digest remains, so that a submit never gets the result of another input. */
import { hash } from 'node:crypto';
import { objectOf } from '../../base/index.js';
import { fromBytes, toBytes } from '../protocol/messages.js';
import type { JobRecord } from './record.js';

/** What a job keeps when it succeeds: the digest of its input, followed by that with sorted keys if it differs. */
export function digestOf({ requestId }: JobRecord, input: Uint8Array): string {
  // A job without a request id has a generated id, which is not submitted twice. Most jobs thus save the sorting.
  const sorted = requestId === undefined ? input : withSortedKeys(input);
  return Buffer.compare(sorted, input) === 0 ? digest(input) : digest(input) + digest(sorted);
}

/** `reordered`: only the order of keys differs. `unknown`: the job has succeeded under a leader that stored no digests. */
export type InputMatch = 'identical' | 'reordered' | 'different' | 'unknown';

/** @param stored returns the input of a job that has not succeeded */
export function matchInput({ state, inputDigest }: JobRecord, stored: () => Uint8Array, input: Uint8Array): InputMatch {
  if (state !== 'succeeded') return compareInputs(stored(), input);
  if (inputDigest === undefined) return 'unknown';
  if (inputDigest.startsWith(digest(input))) return 'identical';
  return inputDigest.endsWith(digest(withSortedKeys(input))) ? 'reordered' : 'different';
}

export function compareInputs(a: Uint8Array, b: Uint8Array): InputMatch {
  if (Buffer.compare(a, b) === 0) return 'identical';
  return Buffer.compare(withSortedKeys(a), withSortedKeys(b)) === 0 ? 'reordered' : 'different';
}

export function isSameInput(match: InputMatch): boolean {
  return match === 'identical' || match === 'reordered';
}

function digest(input: Uint8Array): string {
  return hash('sha256', input, 'base64').slice(0, DIGEST_CHARS);
}

/** Two submitters may build the same object in a different order. Decoding large inputs would block the leader. */
function withSortedKeys(input: Uint8Array): Uint8Array {
  if (input.length > SORTED_BYTES_MAX) return input;
  try {
    return toBytes(sortKeys(fromBytes(input)), 'input');
  } catch {
    // Its worker will reject it.
    return input;
  }
}

/** Returns a copy in which the keys of all plain objects are sorted. */
function sortKeys(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortKeys);
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value;
  const entries = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return objectOf(entries.map(([key, member]) => [key, sortKeys(member)]));
}

const SORTED_BYTES_MAX = 4 * 1024;
/** 132 bits. */
const DIGEST_CHARS = 22;
