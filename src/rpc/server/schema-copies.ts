/**
 * Bounds the memory of a schema's copies. Our decoders keep `{ 1000: 1 }` small, but `z.record` and its like assign the keys to a
 * new object, for which V8 allocates 12 kB. So 1 MB of such rows would take 1 GB.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { denseBytes, isPromise, LIMITS, makeSparse, objectOf, typeOf } from '../../base/index.js';

type Result = StandardSchemaV1.Result<unknown>;

interface Contents {
  /** The plain objects whose first key may be an integer. */
  readonly indexed: object[];
  valueCount: number;
}

/**
 * Runs `validate`, unless its copy of the message could exceed `LIMITS.schemaCopyBytesMax`. The result is then made small again,
 * because those of many messages may be alive together: in a stream's queue, a batch or a handler's list.
 */
export function boundCopies(
  message: unknown,
  validate: (valueCount: number) => Result | Promise<Result>,
): Result | Promise<Result> {
  const contents: Contents = { indexed: [], valueCount: 0 };
  survey(message, contents, 0);
  const bytes = contents.indexed.reduce((sum, object) => sum + denseBytes(object), 0);
  if (bytes > LIMITS.schemaCopyBytesMax) {
    const problem = `a copy of its objects with sparse integer keys takes ${mib(bytes)}, but the limit is ${mib(LIMITS.schemaCopyBytesMax)}`;
    return { issues: [{ message: `${problem}; send fewer in one message, prefix their keys, or use a Map for each` }] };
  }
  const result = validate(contents.valueCount);
  if (bytes === 0) return result;
  return isPromise(result) ? result.then(shrink) : shrink(result);
}

function shrink(result: Result): Result {
  const contents: Contents = { indexed: [], valueCount: 0 };
  if (result.issues !== undefined || !survey(result.value, contents, 0)) return result;
  const dense = contents.indexed.filter((object) => denseBytes(object) > 0);
  for (const object of dense) makeSparse(object);
  return dense.some(Object.isFrozen) ? { value: sparseCopy(result.value) } : result;
}

/** For a result that cannot be changed, because `readonly()` of zod has frozen it. */
function sparseCopy(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || !(Array.isArray(value) || isPlainObject(value))) return value;
  const copy = Array.isArray(value)
    ? value.map(sparseCopy)
    : objectOf(Object.entries(value).map(([key, item]) => [key, sparseCopy(item)]));
  return Object.isFrozen(value) ? Object.freeze(copy) : copy;
}

/** Adds `value` and its parts to `found`. Returns false at a cycle, which only a handler can have made. */
function survey(value: unknown, found: Contents, depth: number): boolean {
  found.valueCount++;
  if (typeof value !== 'object' || value === null) return true;
  if (depth > DEPTH_MAX) return false;
  if (Array.isArray(value)) return value.every((item) => survey(item, found, depth + 1));
  if (!isPlainObject(value)) {
    // `v.record` checks each item of a typed array.
    if (ArrayBuffer.isView(value)) found.valueCount += value.byteLength;
    const isCollection = ['Map', 'Set'].includes(typeOf(value));
    return !isCollection || survey([...(value as Iterable<unknown>)], found, depth);
  }
  let count = 0;
  for (const key in value) {
    if (count++ === 0 && key.charCodeAt(0) <= 0x39) found.indexed.push(value);
    if (!survey((value as Record<string, unknown>)[key], found, depth + 1)) return false;
  }
  return true;
}

/** The first test is faster, but the data may have the key `constructor`. */
function isPlainObject(value: object): boolean {
  return value.constructor === Object || Object.getPrototypeOf(value) === Object.prototype;
}

function mib(bytes: number): string {
  return `${Math.ceil(bytes / 2 ** 20)} MiB`;
}

/** A `Map` takes two levels, and an output may wrap an input. */
const DEPTH_MAX = 3 * LIMITS.messageDepthMax;
