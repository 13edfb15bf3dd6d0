/**
 * The JSON form of messages (book: HTTP, "JSON"). A value that JSON cannot represent is an object whose only key is a
 * tag, such as `{ "$bigint": "1" }`. A user's object that looks like that is wrapped in `$object`, so no key is
 * reserved.
 */
import { LIMITS } from '../../base/limits.js';

/** @throws TypeError for a value that no message can hold, such as a function */
export function stringifyMessage(message: unknown): string {
  return JSON.stringify(toJsonForm(message));
}

/** @throws SyntaxError, TypeError */
export function parseMessage(text: string): unknown {
  return fromJsonForm(JSON.parse(text));
}

export function toJsonForm(value: unknown, depth = 0): unknown {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return value;
  if (value === undefined) return { $undefined: true };
  if (typeof value === 'bigint') return { $bigint: String(value) };
  if (Object.is(value, -0)) return { $number: '-0' };
  if (typeof value === 'number') return Number.isFinite(value) ? value : { $number: String(value) };
  // Unlike `instanceof`, this recognises the objects of other realms.
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (type === 'Uint8Array') return { $bytes: toBase64(value as Uint8Array) };
  if (type === 'Date') return { $date: (value as Date).toISOString() };
  checkDepth(depth);
  const convert = (item: unknown): unknown => toJsonForm(item, depth + 1);
  if (type === 'Array') return Array.from(value as unknown[], convert);
  if (type === 'Set') return { $set: Array.from(value as Set<unknown>, convert) };
  if (type === 'Map') return { $map: Array.from(value as Map<unknown, unknown>, (entry) => entry.map(convert)) };
  const { toJSON } = value as { toJSON?: unknown };
  if (typeof toJSON === 'function') return convert(toJSON.call(value));
  if (type !== 'Object') throw new TypeError(`a value of type ${type} cannot be sent`);
  const entries = Object.entries(value).filter(([, item]) => item !== undefined);
  const object = convertFields(entries, convert);
  return tagOf(entries) === undefined ? object : { $object: object };
}

export function fromJsonForm(json: unknown, depth = 0): unknown {
  if (typeof json !== 'object' || json === null) return json;
  const convert = (item: unknown): unknown => {
    checkDepth(depth);
    return fromJsonForm(item, depth + 1);
  };
  if (Array.isArray(json)) return json.map(convert);
  const entries = Object.entries(json);
  const tag = tagOf(entries);
  if (tag === undefined) return convertFields(entries, convert);
  const content: unknown = entries[0]?.[1];
  if (tag === '$undefined' && content === true) return undefined;
  const value = typeof content === 'string' ? fromText(tag, content) : fromCollection(tag, content, convert);
  if (value === undefined) throw new TypeError(`the value of ${tag} is invalid`);
  return value;
}

type Convert = (item: unknown) => unknown;
type Entries = readonly (readonly [string, unknown])[];

function fromText(tag: string, text: string): unknown {
  if (tag === '$bytes' && /^[A-Za-z\d+/]*={0,2}$/.test(text)) return fromBase64(text);
  // Parsing takes quadratic time, and messages hold 64 bits at most.
  if (tag === '$bigint' && /^-?\d{1,20}$/.test(text)) return BigInt(text);
  if (tag === '$number' && /^(?:NaN|-?Infinity|-0)$/.test(text)) return Number(text);
  // Without an offset, the time would depend on the reader's time zone.
  const isDate = tag === '$date' && /^[-+\d]+T[\d:.]+(?:Z|[-+]\d\d:\d\d)$/.test(text);
  return isDate && !Number.isNaN(Date.parse(text)) ? new Date(text) : undefined;
}

function fromCollection(tag: string, content: unknown, convert: Convert): unknown {
  if (typeof content !== 'object' || content === null) return undefined;
  if (!Array.isArray(content)) return tag === '$object' ? convertFields(Object.entries(content), convert) : undefined;
  if (tag === '$set') return new Set(checkKeys(content.map(convert)));
  if (tag !== '$map' || !content.every((entry) => Array.isArray(entry) && entry.length === 2)) return undefined;
  const keys = checkKeys(content.map(([key]) => convert(key)));
  return new Map(keys.map((key, index) => [key, convert(content[index][1])]));
}

/** The hash of a number has no secret seed, so a sender could choose keys that all collide. */
function checkKeys(keys: unknown[]): unknown[] {
  const keysMax = LIMITS.messageNumberKeysMax;
  if (keys.length > keysMax && keys.some((key) => typeof key === 'number' || typeof key === 'bigint')) {
    throw new TypeError(`a Set or Map has more than ${keysMax} numeric keys`);
  }
  return keys;
}

function checkDepth(depth: number): void {
  if (depth >= LIMITS.messageDepthMax) throw new TypeError(`it is nested deeper than ${LIMITS.messageDepthMax}`);
}

function tagOf(entries: Entries): string | undefined {
  return entries.length === 1 ? TAG.exec(entries[0]?.[0] ?? '')?.[0] : undefined;
}

/** `Object.fromEntries` defines properties instead of assigning them, so `__proto__` is a key like any other. */
function convertFields(entries: Entries, convert: Convert): object {
  return Object.fromEntries(entries.map(([key, item]) => [key, convert(item)]));
}

function toBase64(bytes: Uint8Array): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += ARGUMENTS_MAX) {
    text += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(at, at + ARGUMENTS_MAX));
  }
  return btoa(text);
}

function fromBase64(base64: string): Uint8Array {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

const TAG = /^\$(?:bytes|date|bigint|number|undefined|set|map|object)$/;
const ARGUMENTS_MAX = 8_192;
