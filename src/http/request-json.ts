import { fromJsonForm, invalidAt, type Path } from './browser/json-form.js';

/**
 * Parses a message that any program may have written. Values that `JSON.parse` would change silently are rejected.
 *
 * @throws SyntaxError, TypeError
 */
export function parseRequestJson(source: Uint8Array | string): unknown {
  const text = typeof source === 'string' ? source : decodeText(source);
  const json: unknown = JSON.parse(text);
  const message = fromJsonForm(json);
  rejectLosses(text);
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

/** Scans valid JSON for rounded numbers and repeated keys. A reviver sees neither in Node.js 20. */
function rejectLosses(text: string): void {
  const path: Path = [];
  /** The keys of each open object; `undefined` for an array. */
  const open: (Set<string> | undefined)[] = [];
  let stringStart = 0;
  for (let at = 0; at < text.length; at++) {
    const char = text[at] as string;
    const top = path.length - 1;
    if (char === '"') {
      stringStart = at;
      at = endOfString(text, at);
    } else if (char === ':') enterField(text.slice(stringStart, at), open[top] as Set<string>, path);
    else if (char === ',' && open[top] === undefined) (path[top] as number)++;
    else if (char === '{' || char === '[') {
      open.push(char === '{' ? new Set() : undefined);
      path.push(0);
    } else if (char === '}' || char === ']') {
      open.pop();
      path.pop();
    } else if (char >= '-' && char <= '9') at += checkNumber(text, at, path) - 1;
  }
}

function endOfString(text: string, start: number): number {
  let at = start + 1;
  while (text[at] !== '"') at += text[at] === '\\' ? 2 : 1;
  return at;
}

function enterField(keyJson: string, keys: Set<string>, path: Path): void {
  const key: string = keyJson.includes('\\') ? JSON.parse(keyJson) : keyJson.trimEnd().slice(1, -1);
  path[path.length - 1] = key;
  if (keys.has(key)) throw invalidAt(path, 'the key occurs twice');
  keys.add(key);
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

/** Whether a literal is a way to print its nearest double. An integer must also be printed the same in a reply. */
function isKept(literal: string): boolean {
  const value = Math.abs(Number(literal));
  const digits = significantDigits(literal);
  if (value === 0 || value === Number.POSITIVE_INFINITY) return digits === '';
  // Languages differ in the 17th digit that they print for a double, and some print more.
  if (digits.length === 17 && !Number.isInteger(value)) return true;
  if (digits === significantDigits(String(value))) return true;
  return /[.e]/i.test(literal) && digits === significantDigits(value.toPrecision(Math.min(100, digits.length)));
}

function significantDigits(literal: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(literal.replace(/\.|e.*/gi, ''))?.[0] ?? '';
}

const UTF8 = new TextDecoder('utf-8', { fatal: true });
const NUMBER = /[-+.\deE]+/y;
