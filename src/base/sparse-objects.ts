/**
 * V8 stores an object's integer keys in an array as long as the largest key, so `{ 1000: 1 }` takes 12 kB if it is built by
 * assignment, spread, `Object.fromEntries` or structured cloning. Build the objects of users' data with these functions.
 */

/** Up to this many slots per key, that array is not much larger than a hash table. */
export const DENSE_SLOTS_MAX = 8;

export function isSparse(keys: readonly string[]): boolean {
  // The first test saves converting names, whose letters come after the digits.
  for (const key of keys) if (key.charCodeAt(0) <= 0x39 && +key > DENSE_SLOTS_MAX * keys.length) return true;
  return false;
}

/**
 * The size of that array in a copy of a sparse object, and 0 for other objects. V8 changes to a hash table for a key that is
 * 1,024 beyond the array's end, such as a year, and for a mostly empty array of more than 5,000 slots.
 */
export function denseBytes(object: object): number {
  const keys = Object.keys(object);
  let slots = 0;
  for (const key of isSparse(keys) ? keys : []) if (+key >= slots && +key < slots + 1_024) slots = 1.5 * +key + 17;
  return 8 * Math.min(slots, 5_000);
}

/** Makes an object store integer keys in a hash table, as V8 does permanently after a key of 2^29 or more. */
export function makeSparse(object: object): Record<string, unknown> {
  if (!(1e9 in object) && Reflect.set(object, 1e9, 0)) Reflect.deleteProperty(object, 1e9);
  return object as Record<string, unknown>;
}

/** Like `Object.fromEntries`. */
export function objectOf(entries: readonly (readonly [string, unknown])[]): Record<string, unknown> {
  const object = isSparse(entries.map(([key]) => key)) ? makeSparse({}) : {};
  for (const [key, value] of entries) {
    // An assignment to `__proto__` would replace the prototype, and one to a key of a frozen prototype would throw.
    if (!(key in Object.prototype)) object[key] = value;
    else Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
  }
  return object;
}

/** Like `{ ...object }`. */
export function shallowCopy(object: object, keys = Object.keys(object)): Record<string, unknown> {
  if (!isSparse(keys)) return { ...object };
  // Without a prototype, `__proto__` is assigned like any other key.
  const copy = makeSparse(Object.setPrototypeOf({}, null));
  return Object.setPrototypeOf(Object.assign(copy, object), Object.prototype);
}
