/**
 * The JSON form of messages (book: "JSON encoding"). A value that JSON cannot represent is an object whose only key is a
 * tag, such as `{ "$bigint": "1" }`. A user's object that looks like that is wrapped in `$object`, so no key is
 * reserved.
 */
import { BROWSER_LIMITS } from '../../base/browser-limits.js';
import { rejectCollidingKeys } from '../../base/hash-flooding.js';
import { typeOf } from '../../base/realms.js';
import { objectOf } from '../../base/sparse-objects.js';
import { hasToJson, hiddenData, type Path, unsendableKind } from '../../base/unsendable.js';

/** @throws TypeError for a value that no message can hold, such as a function */
export function stringifyMessage(message: unknown): string {
  return JSON.stringify(toJsonForm(message));
}

/** @throws SyntaxError, TypeError */
export function parseMessage(text: string): unknown {
  return fromJsonForm(JSON.parse(text));
}

/** Copies only what differs from its JSON form. @throws TypeError that names the path of a value that no message can hold */
export function toJsonForm(message: unknown): unknown {
  return convertMessage(message, toJsonValue);
}

/** Copies only what contains a tag. @throws TypeError that names the path of an invalid value */
export function fromJsonForm(json: unknown): unknown {
  return convertMessage(json, fromJsonValue);
}

function toJsonValue(value: unknown, convert: Convert): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  if (value === undefined) return { $undefined: true };
  if (typeof value === 'bigint') return { $bigint: String(value) };
  if (Object.is(value, -0)) return { $number: '-0' };
  if (typeof value === 'number') return Number.isFinite(value) ? value : { $number: String(value) };
  if (typeof value !== 'object') throw new TypeError(`a ${typeof value} cannot be sent`);
  if (isPlain(value)) return Array.isArray(value) ? convertItems(value, convert) : toJsonObject(value, convert);
  const type = typeOf(value);
  if (type === 'Uint8Array') return { $bytes: (value as Uint8Array).toBase64() };
  if (ArrayBuffer.isView(value) && TYPED_ARRAY.test(`$${type}`)) {
    return { [`$${type}`]: new Uint8Array(value.buffer, value.byteOffset, value.byteLength).toBase64() };
  }
  if (type === 'Date') return { $date: (value as Date).toISOString() };
  return toJsonContainer(value, type, convert);
}

function toJsonContainer(value: object, type: string, convert: Convert): unknown {
  if (!['Array', 'Set', 'Map'].includes(type) || hiddenData(value)) {
    const unsendable = unsendableKind(value, type);
    if (unsendable !== undefined) throw new TypeError(`${unsendable} cannot be sent`);
    const json = hasToJson(value) ? value.toJSON() : value;
    if (json !== value) return toJsonValue(json, convert);
  }
  if (type === 'Array') return Array.from(value as unknown[], convert);
  if (type === 'Set') return { $set: Array.from(value as Set<unknown>, convert) };
  if (type === 'Map') {
    return { $map: Array.from(value as Map<unknown, unknown>, (entry, at) => entry.map((item) => convert(item, at))) };
  }
  return toJsonObject(objectOf(Object.entries(value)), convert);
}

/** Whether an array or object has no class, and nothing else that changes how it is sent. */
function isPlain(value: object): boolean {
  const members = value as Fields;
  if (members.toJSON || members[Symbol.asyncIterator] || members[Symbol.toStringTag]) return false;
  return Object.getPrototypeOf(value) === (members[Symbol.iterator] ? Array : Object).prototype;
}

function toJsonObject(object: object, convert: Convert): object {
  const converted = convertFields(object, convert);
  return tagOf(object) === undefined ? converted : { $object: converted };
}

/** Applies `convertValue` to a message, limits its depth, and adds the path to errors. */
function convertMessage(message: unknown, convertValue: (value: unknown, convert: Convert) => unknown): unknown {
  const path: Path = [];
  const convert: Convert = (item, key) => {
    if (path.length >= BROWSER_LIMITS.messageDepthMax)
      throw new TypeError(`it is nested deeper than ${BROWSER_LIMITS.messageDepthMax}`);
    path.push(key);
    const value = convertValue(item, convert);
    path.pop();
    return value;
  };
  try {
    return convertValue(message, convert);
  } catch (error) {
    throw invalidAt(path, (error as Error).message);
  }
}

/** Writes a path as the errors of schemas do. */
export function invalidAt(path: Path, why: string): TypeError {
  return new TypeError(path.length === 0 ? why : `${path.join('.').slice(0, 200)}: ${why}`);
}

type Convert = (item: unknown, key: string | number) => unknown;
type Fields = Record<PropertyKey, unknown>;

function fromJsonValue(json: unknown, convert: Convert): unknown {
  if (typeof json !== 'object' || json === null) return json;
  if (Array.isArray(json)) return convertItems(json, convert);
  const tag = tagOf(json);
  if (tag === undefined) return convertFields(json, convert);
  const content: unknown = (json as Fields)[tag];
  if (tag === '$undefined' && content === true) return undefined;
  if (tag === '$date') return dateOf(content);
  const value = typeof content === 'string' ? fromText(tag, content) : fromCollection(tag, content, convert);
  if (value === undefined) throw new TypeError(`the value of ${tag} is invalid`);
  return value;
}

function fromText(tag: string, text: string): unknown {
  if (tag === '$bytes') return fromBase64(text);
  if (TYPED_ARRAY.test(tag)) {
    const TypedArray: Float32ArrayConstructor = Reflect.get(globalThis, tag.slice(1));
    return new TypedArray(fromBase64(text).buffer);
  }
  // Parsing takes quadratic time, and messages hold 64 bits at most.
  if (tag === '$bigint' && /^-?\d{1,20}$/.test(text)) return bigintOf(text);
  return tag === '$number' && /^(?:NaN|-?Infinity|-0)$/.test(text) ? Number(text) : undefined;
}

function bigintOf(text: string): bigint {
  const value = BigInt(text);
  if (value < -(2n ** 63n) || value >= 2n ** 64n) throw new TypeError('a $bigint has at most 64 bits');
  return value;
}

/** `Date` would move 30 February into March, and read a time without an offset in the local zone. */
function dateOf(content: unknown): Date {
  const match = typeof content === 'string' ? DATE.exec(content) : null;
  if (match !== null) {
    const [, day, dayOfMonth, time, milliseconds = '', hours = '+00', minutes = '00'] = match;
    const date = new Date(`${day}T${time}${milliseconds}${hours}:${minutes}`);
    const dayExists = new Date(`${day}T00:00Z`).getUTCDate() === Number(dayOfMonth);
    if (Number.isFinite(+date) && dayExists) return date;
  }
  throw new TypeError('$date must be a time that exists, with an offset, such as 2026-01-31T12:00:00.000Z (ISO 8601)');
}

function fromCollection(tag: string, content: unknown, convert: Convert): unknown {
  if (typeof content !== 'object' || content === null) return undefined;
  if (!Array.isArray(content)) return tag === '$object' ? convertFields(content, convert) : undefined;
  if (tag === '$set') return new Set(checkKeys(content.map(convert)));
  if (tag !== '$map' || !content.every((entry) => Array.isArray(entry) && entry.length === 2)) return undefined;
  const keys = checkKeys(content.map(([key], index) => convert(key, index)));
  const map = new Map(keys.map((key, index) => [key, convert(content[index][1], index)]));
  if (map.size < keys.length) rejectConflicts(keys, content);
  return map;
}

function rejectConflicts(keys: readonly unknown[], entries: readonly (readonly unknown[])[]): void {
  const indexes = new Map<unknown, number>();
  const textAt = (index: number): string => JSON.stringify(entries[index]?.[1]);
  for (const [index, key] of keys.entries()) {
    const earlier = indexes.get(key);
    if (earlier !== undefined && textAt(earlier) !== textAt(index)) {
      throw new TypeError('a key of $map occurs twice with different values');
    }
    indexes.set(key, index);
  }
}

function checkKeys(keys: unknown[]): unknown[] {
  if (keys.length > BROWSER_LIMITS.messageNumberKeysMax) rejectCollidingKeys(keys);
  return keys;
}

/** Returns the key of an object's only defined field, if that key is a tag. */
function tagOf(object: object): string | undefined {
  let tag: string | undefined;
  for (const key in object) {
    const item = (object as Fields)[key];
    if (item === undefined || !Object.hasOwn(object, key)) continue;
    if (tag || key[0] !== '$' || !(TAG.test(key) || TYPED_ARRAY.test(key))) return undefined;
    tag = key;
  }
  return tag;
}

/** Copies the array only if an item changes. */
function convertItems(items: unknown[], convert: Convert): unknown[] {
  let copy: unknown[] | undefined;
  for (let at = 0; at < items.length; at++) {
    const item = items[at];
    const converted = convert(item, at);
    if (converted === item) continue;
    copy ??= [...items];
    copy[at] = converted;
  }
  return copy ?? items;
}

/** Copies the object only if a field changes. A field that is `undefined` stays so, and `JSON.stringify` omits it. */
function convertFields(object: object, convert: Convert): object {
  let copy: Fields | undefined;
  for (const key in object) {
    const item = (object as Fields)[key];
    if (item === undefined || !Object.hasOwn(object, key)) continue;
    const converted = convert(item, key);
    if (converted === item) continue;
    copy ??= objectOf(Object.entries(object));
    copy[key] = converted;
  }
  return copy ?? object;
}

function fromBase64(base64: string): Uint8Array<ArrayBuffer> {
  if (!/^[A-Za-z\d+/]*={0,2}$/.test(base64)) throw new TypeError('the value is not base64');
  return Uint8Array.fromBase64(base64);
}

const TAG = /^\$(?:bytes|date|bigint|number|undefined|set|map|object)$/;
const TYPED_ARRAY = /^\$(?:Int8|Uint8Clamped|(?:Int|Uint|Float)(?:16|32)|(?:Float|BigInt|BigUint)64)Array$/;
/** Captures 3 digits of the fraction, because V8 misreads one of more than 9 digits that begins with 0. */
const DATE = /^([-+]?\d+(?:-\d\d(?:-(\d\d))?)?)[T ]([\d:]+)(?:(\.\d{1,3})\d*)?(?:Z|([-+]\d\d)(?::?(\d\d))?)$/i;
