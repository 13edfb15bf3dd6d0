import { createInterface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import { messageOf } from '../../base/index.js';
import { UsageError } from '../failure.js';

/** Parses the JSON argument of a command. The argument `-` stands for standard input. */
export async function readJson(text: string): Promise<unknown> {
  return text === '-'
    ? parseJson((await buffer(process.stdin)).toString('utf8'), 'standard input')
    : parseJson(text, 'argument JSON');
}

/**
 * Parses each line as one JSON message, and skips empty lines. The argument `-` stands for standard input, whose lines
 * are yielded as they arrive.
 */
export async function* readJsonLines(text: string): AsyncGenerator<unknown, void, undefined> {
  const lines =
    text === '-' ? createInterface({ input: process.stdin, crlfDelay: Number.POSITIVE_INFINITY }) : text.split('\n');
  for await (const line of lines) if (line.trim() !== '') yield parseJson(line, 'input line');
}

/** @throws UsageError that shows how to quote */
export function parseJson(text: string, what: string): unknown {
  try {
    // Windows tools often begin UTF-8 with a byte order mark.
    return JSON.parse(text.replace(/^\uFEFF/, ''));
  } catch (error) {
    const shown = text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}...` : text;
    throw new UsageError(
      `${what} '${shown}' is not JSON (${messageOf(error)}); write it in single quotes, such as '{"text":"a b"}'`,
    );
  }
}

const SHOWN_MAX = 80;
