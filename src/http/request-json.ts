import type { Path } from '../base/index.js';
import { fromJsonForm, invalidAt } from './browser/json-form.js';

/**
 * Parses a message that any program may have written. Fractions and times get JavaScript's precision. Rounded integers,
 * impossible dates, and keys with two different values are rejected.
 *
 * @throws SyntaxError, TypeError
 */
export function parseRequestJson(source: Uint8Array | string): unknown {
  const text = typeof source === 'string' ? source : decodeText(source);
  const json: unknown = JSON.parse(text);
  const message = fromJsonForm(json);
  if (countSafeKeys(json) !== countKeysAtMost(text)) rejectLosses(text);
  return message;
}

/** @throws TypeError */
export function decodeText(bytes: Uint8Array): string {
  if (bytes.subarray(0, 4).includes(0)) throw new TypeError('it is UTF-16 or binary data; send UTF-8');
  try {
    return UTF8.decode(bytes);
  } catch {
    throw new TypeError('it is not valid UTF-8');
  }
}

/** The number of keys at all depths, or `NaN` if a number may have been rounded. */
function countSafeKeys(json: unknown): number {
  if (typeof json === 'number') return Math.abs(json) <= Number.MAX_SAFE_INTEGER ? 0 : Number.NaN;
  if (typeof json !== 'object' || json === null) return 0;
  let count = 0;
  if (Array.isArray(json)) for (const item of json) count += countSafeKeys(item);
  else
    for (const key in json)
      if (Object.hasOwn(json, key)) count += 1 + countSafeKeys((json as Record<string, unknown>)[key]);
  return count;
}

/** Counts the colons after a quote or white space. If parsing has given as many keys, no key occurs twice. */
function countKeysAtMost(text: string): number {
  let count = 0;
  for (let at = text.indexOf(':'); at >= 0; at = text.indexOf(':', at + 1)) {
    if (text.charCodeAt(at - 1) <= QUOTE) count++;
  }
  return count;
}

/** An object whose end the scan has not reached. */
interface OpenObject {
  /** The JSON text of each key's value. */
  readonly fields: Map<string, string>;
  /** Where the value of the current field begins; `undefined` before the first. */
  valueStart: number | undefined;
}

/** Scans valid JSON for rounded integers and conflicting keys. A reviver sees only the last value of a key. */
function rejectLosses(text: string): void {
  const path: Path = [];
  /** `undefined` stands for an array. */
  const open: (OpenObject | undefined)[] = [];
  let stringStart = 0;
  for (let at = 0; at < text.length; at++) {
    const char = text[at] as string;
    const top = path.length - 1;
    if (char === '"') {
      stringStart = at;
      at = endOfString(text, at);
    } else if (char === ':') {
      path[top] = keyOf(text.slice(stringStart, at));
      (open[top] as OpenObject).valueStart = at + 1;
    } else if (char === ',') {
      if (open[top] === undefined) (path[top] as number)++;
      else endField(open[top], text, at, path);
    } else if (char === '{' || char === '[') {
      open.push(char === '{' ? { fields: new Map(), valueStart: undefined } : undefined);
      path.push(0);
    } else if (char === '}' || char === ']') {
      endField(open.pop(), text, at, path);
      path.pop();
    } else if (char >= '-' && char <= '9') at += checkNumber(text, at, path) - 1;
  }
}

function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at;
}

function keyOf(json: string): string {
  return json.includes('\\') ? JSON.parse(json) : json.trimEnd().slice(1, -1);
}

function endField(object: OpenObject | undefined, text: string, end: number, path: Path): void {
  if (object?.valueStart === undefined) return;
  const key = path.at(-1) as string;
  const value = text.slice(object.valueStart, end);
  const earlier = object.fields.get(key);
  if (earlier !== undefined && !isSameValue(earlier, value)) {
    throw invalidAt(path, 'the key occurs twice with different values');
  }
  object.fields.set(key, value);
}

/** Objects and arrays must have the same text, because parsing them again at each level would take quadratic time. */
function isSameValue(first: string, second: string): boolean {
  return first.trim() === second.trim() || JSON.parse(first) === JSON.parse(second);
}

/** Returns the length of the number at `start`. */
function checkNumber(text: string, start: number, path: Path): number {
  NUMBER.lastIndex = start;
  NUMBER.test(text);
  const literal = text.slice(start, NUMBER.lastIndex);
  if ((literal.length <= 15 && !/e/i.test(literal)) || isKept(literal)) return literal.length;
  const form = /^-?\d{1,20}$/.test(literal) ? `{"$bigint":"${literal}"} or a string` : 'a string';
  throw invalidAt(path, `the number would change to ${Number(literal)}; send it as ${form}`);
}

/**
 * Among the safe integers, only a fraction can be rounded. Beyond them, a literal must be a way to print its nearest double,
 * and an integer must also be printed the same in a reply.
 */
function isKept(literal: string): boolean {
  const value = Math.abs(Number(literal));
  if (value <= Number.MAX_SAFE_INTEGER) return true;
  if (value === Number.POSITIVE_INFINITY) return false;
  const digits = significantDigits(literal);
  if (digits === significantDigits(String(value))) return true;
  return /[.e]/i.test(literal) && digits === significantDigits(value.toPrecision(Math.min(100, digits.length)));
}

function significantDigits(literal: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(literal.replace(/\.|e.*/gi, ''))?.[0] ?? '';
}

const UTF8 = new TextDecoder('utf-8', { fatal: true });
/** All white space has lower codes. */
const QUOTE = 0x22;
const NUMBER = /[-+.\deE]+/y;
