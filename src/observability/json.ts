import { isDate, objectOf } from '../base/index.js';

/** Writes any message as one line of JSON. Bytes become base64 text, and bigints become decimal text. */
export function toJson(value: unknown): string {
  return JSON.stringify(toPlain(value)) ?? 'null';
}

/** Replaces the values that JSON cannot represent: bytes by base64 text, bigints by decimal text. */
export function toPlain(value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null || isDate(value)) return value;
  if (value instanceof Uint8Array)
    return Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64');
  // Arrays, typed arrays, sets, and maps as their entries.
  if (Symbol.iterator in value) return Array.from(value as Iterable<unknown>, toPlain);
  return objectOf(Object.entries(value).map(([key, entry]) => [key, toPlain(entry)]));
}
