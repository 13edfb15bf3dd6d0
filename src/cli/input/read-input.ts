import { createReadStream } from 'node:fs';
import { messageOf } from '../../base/index.js';
import { readLines } from '../../system/index.js';
import { UsageError } from '../failure.js';

/** Parses the JSON argument of a command. The argument `-` stands for standard input. */
export async function readJson(text: string): Promise<unknown> {
  if (text !== '-') return parseJson(text, ARGUMENT);
  const lines: string[] = [];
  for await (const line of readLines(process.stdin, STANDARD_INPUT)) lines.push(line);
  return parseJson(lines.join('\n'), STANDARD_INPUT);
}

/**
 * Parses each line as one JSON message, and skips empty lines. The argument `-` stands for standard input, whose lines
 * are yielded as they arrive.
 */
export async function* readJsonLines(text: string): AsyncGenerator<unknown, void, undefined> {
  const name = text === '-' ? STANDARD_INPUT : ARGUMENT;
  let number = 0;
  for await (const line of text === '-' ? readLines(process.stdin, name) : text.split('\n')) {
    number += 1;
    if (line.trim() !== '') yield parseJson(line, name, number);
  }
}

/**
 * Reads a whole JSON Lines file, and skips its empty lines. `-` stands for standard input.
 *
 * @throws UsageError or FlotillaError `FILE_UNUSABLE`, with file and line
 */
export async function readJsonLinesFile(file: string): Promise<unknown[]> {
  const name = file === '-' ? STANDARD_INPUT : file;
  const values: unknown[] = [];
  let number = 0;
  for await (const line of readLines(file === '-' ? process.stdin : createReadStream(file), name)) {
    number += 1;
    if (/[[{,]\s*$/.test(line)) {
      throw new UsageError(
        `${name}:${number}: each line must be one whole JSON value; \`jq -c .\` converts objects, and \`jq -c '.[]'\` an array`,
      );
    }
    if (line.trim() !== '') values.push(parseJson(line, name, number));
  }
  if (values.length === 0) throw new UsageError(`${name} is empty; it must have one JSON value on each line`);
  return values;
}

/**
 * Parses JSON, and rejects what `JSON.parse` would silently change: a duplicate field, a number that is not
 * representable, an unpaired surrogate.
 *
 * @param name name of the file, stream or argument
 * @param firstLine line number at which `text` begins
 * @throws UsageError with the line and the cause
 */
export function parseJson(text: string, name: string, firstLine = 1): unknown {
  // An argument has a byte order mark when the shell has read it from a file.
  const json = text.replace(/^\uFEFF/, '');
  const at = (index: number): string =>
    name === ARGUMENT ? name : `${name}:${firstLine + json.slice(0, index).split('\n').length - 1}:`;
  if (json.trim() === '') throw new UsageError(`${name} is empty; it must be JSON`);
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    const index = errorIndex(json, messageOf(error));
    const [line = ''] = json.slice(json.lastIndexOf('\n', index - 1) + 1).split('\n', 1);
    const shown = line.length > SHOWN_MAX ? `${line.slice(0, SHOWN_MAX)}...` : line;
    const advice = name === ARGUMENT ? `; write it in single quotes, such as '{"text":"a b"}'` : '';
    // V8 appends an excerpt of several lines.
    const cause = messageOf(error).replace(/, (?:\.{3})?".*is not valid JSON$/s, '');
    throw new UsageError(`${at(index)} '${shown}' is not JSON (${cause})${advice}`);
  }
  checkLossless(json, at);
  return value;
}

/** @param at formats the location of an index in `json` */
function checkLossless(json: string, at: (index: number) => string): void {
  const objects: Set<string>[] = [];
  // Escapes are masked first: a pattern that steps over millions of them in one string overflows the stack.
  for (const { 0: token, 1: string, 2: colon, index } of json.replaceAll(/\\./g, '__').matchAll(TOKENS)) {
    if (token === '{') objects.push(new Set());
    else if (token === '}') objects.pop();
    else {
      const fields = colon === undefined ? undefined : objects.at(-1);
      const problem =
        string === undefined ? numberProblem(token) : stringProblem(json.slice(index, index + string.length), fields);
      if (problem !== undefined) throw new UsageError(`${at(index)} ${problem}`);
    }
  }
}

/** @param fields the field names seen so far in the enclosing object, if the string is a field name */
function stringProblem(token: string, fields: Set<string> | undefined): string | undefined {
  const text: string = token.includes('\\') ? JSON.parse(token) : token.slice(1, -1);
  if (/\p{Surrogate}/u.test(text)) return 'has a string with an unpaired surrogate, which UTF-8 cannot represent';
  if (fields?.has(text) === true) return `has the field ${token} twice in one object; remove one`;
  fields?.add(text);
  return undefined;
}

function numberProblem(token: string): string | undefined {
  const number = Number(token);
  const isExact = (): boolean =>
    !/^-?\d{16,}$/.test(token) || String(number) === token || BigInt(number) === BigInt(token);
  if (Number.isFinite(number) && isExact()) return undefined;
  return `has the number ${token}, which would become ${number}; write it as a string`;
}

/** V8 gives no position for an unexpected token. It is the last character of the shortest prefix that has this error. */
function errorIndex(json: string, message: string): number {
  if (!message.startsWith(UNEXPECTED)) return Number(/at position (\d+)/.exec(message)?.[1] ?? json.trimEnd().length);
  let [good, bad] = [0, json.length];
  while (bad - good > 1) {
    const middle = (good + bad) >>> 1;
    if (hasUnexpectedToken(json.slice(0, middle))) bad = middle;
    else good = middle;
  }
  return good;
}

function hasUnexpectedToken(json: string): boolean {
  try {
    JSON.parse(json);
    return false;
  } catch (error) {
    return messageOf(error).startsWith(UNEXPECTED);
  }
}

export const STANDARD_INPUT = 'standard input';
const ARGUMENT = 'argument JSON';
const UNEXPECTED = 'Unexpected token';
/** In valid JSON without escapes: a string with the colon that may follow it, a number, or a brace. */
const TOKENS = /("[^"]*")(\s*:)?|-?\d[\d.eE+-]*|[{}]/g;
const SHOWN_MAX = 80;
