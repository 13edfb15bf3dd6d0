/**
 * Replacements for `instanceof` with built-in classes. Jest runs code in a realm with its own classes, while Node.js and addons
 * create their values in the main realm. Only `Uint8Array` and `ArrayBuffer` are the same in both.
 */

export function isError(value: unknown): value is Error {
  return value instanceof Error || typeOf(value) === 'Error' || typeOf(value) === 'DOMException';
}

export function isRangeError(value: unknown): value is RangeError {
  return isError(value) && value.name === 'RangeError';
}

/** It runs for each call, so it builds no string. */
export function isPromise(value: unknown): value is Promise<unknown> {
  return (value as Promise<unknown> | null | undefined)?.[Symbol.toStringTag] === 'Promise';
}

// biome-ignore lint/style/noRestrictedGlobals: only the type
export function isDate(value: unknown): value is Date {
  return typeof value === 'object' && value !== null && 'getTime' in value && typeOf(value) === 'Date';
}

/** The name of the built-in type of a value, such as `Map`. */
export function typeOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1);
}
