import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';
import { messageOf } from '../../base/index.js';
import { readLines } from '../../system/index.js';
import { UsageError } from '../failure.js';

/** Parses the JSON argument of a command. The argument `-` stands for standard input. */
export async function readJson(text: string): Promise<unknown> {
  const { input, name } = sourceOf(text);
  const lines = await Array.fromAsync(readLines(input, name));
  return parseJson(lines.join('\n'), name);
}

/**
 * Parses each line as one JSON message, and skips empty lines. The argument `-` stands for standard input, whose lines
 * are yielded as they arrive.
 */
export async function* readJsonLines(text: string): AsyncGenerator<unknown, void, undefined> {
  for await (const { value } of parseLines(sourceOf(text))) yield value;
}

/**
 * Parses each line of a JSON Lines file, and skips empty lines. `-` stands for standard input.
 *
 * @param advice how to convert a file that has another layout
 * @throws UsageError or FlotillaError `FILE_UNUSABLE`, with file and line
 */
export function readJsonLinesFile(file: string, advice?: string): AsyncIterable<JsonLine> {
  return parseLines(file === '-' ? sourceOf(file) : { input: createReadStream(file), name: file }, advice);
}

interface JsonLine {
  readonly value: unknown;
  /** The file and the line number. */
  readonly where: string;
}

interface Source {
  readonly input: Readable;
  readonly name: string;
}

/** An argument is read like a file, because the shell may have taken it from one. */
function sourceOf(text: string): Source {
  if (text === '-') return { input: process.stdin, name: STANDARD_INPUT };
  return { input: Readable.from([Buffer.from(text)], { objectMode: false }), name: ARGUMENT };
}

async function* parseLines({ input, name }: Source, advice = JQ_ADVICE): AsyncGenerator<JsonLine, void, undefined> {
  let number = 0;
  for await (const line of readLines(input, name)) {
    number += 1;
    const where = `${name}:${number}`;
    if (/[[{,]\s*$/.test(line)) throw new UsageError(`${where}: each line must be one whole JSON value; ${advice}`);
    if (line.trim() !== '') yield { value: parseJson(line, name, number), where };
  }
}

/**
 * Parses JSON, and rejects what `JSON.parse` would silently change: a duplicate field, a number that is not
 * representable, an unpaired surrogate.
 *
 * @param name name of the file, stream or argument
 * @param line the line number, if `json` is one line of a longer input
 * @throws UsageError with the cause
 */
export function parseJson(json: string, name: string, line?: number): unknown {
  const at = (index: number): string =>
    name === ARGUMENT ? name : `${name}:${line ?? json.slice(0, index).split('\n').length}:`;
  if (json.trim() === '') throw new UsageError(`${name} is empty; it must be JSON`);
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (error) {
    // V8 gives either a position or an excerpt, which may have several lines.
    const cause = messageOf(error).replaceAll(/\n\s*/g, ' ');
    if (name !== ARGUMENT)
      throw new UsageError(`${line === undefined ? `${name}:` : at(0)} the text is not JSON (${cause})`);
    const shown = json.replaceAll(/\n\s*/g, ' ').slice(0, SHOWN_MAX) + (json.length > SHOWN_MAX ? '...' : '');
    throw new UsageError(
      `${name} '${shown}' is not JSON (${cause}); write it in single quotes, such as '{"text":"a b"}'`,
    );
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
  if (!text.isWellFormed()) return 'has a string with an unpaired surrogate, which UTF-8 cannot represent';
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

const JQ_ADVICE = "`jq -c .` converts objects, and `jq -c '.[]'` an array";
const STANDARD_INPUT = 'standard input';
const ARGUMENT = 'argument JSON';
/** In valid JSON without escapes: a string with the colon that may follow it, a number, or a brace. */
const TOKENS = /("[^"]*")(\s*:)?|-?\d[\d.eE+-]*|[{}]/g;
const SHOWN_MAX = 80;
