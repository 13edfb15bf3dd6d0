/** The services of a worker without `--service`: two examples for first calls and load tests. */
import { setImmediate } from 'node:timers/promises';
import { RpcError } from '../../base/index.js';
import { defineService, type Implementation, implement, OBJECT_KEYS_MAX, unary } from '../../rpc/index.js';

/** `echo.echo` returns its input. */
export const Echo = defineService('echo', { echo: unary<unknown, unknown>({ idempotent: true }) });

export interface WordCounts {
  readonly counts: Readonly<Record<string, number>>;
  readonly total: number;
}

/** `text.count` counts the words of a text, ignoring case. A word is a sequence of letters and digits. */
export const Text = defineService('text', {
  count: unary<{ readonly text: string }, WordCounts>({ idempotent: true }),
});

export const BUILTIN_SERVICES: readonly Implementation[] = [
  implement(Echo, { echo: (input) => input }),
  implement(Text, {
    count: async (input: unknown) => await countWords(textOf(input)),
  }),
];

async function countWords(text: string): Promise<WordCounts> {
  // A Map, because words such as "constructor" are properties of every plain object.
  const counts = new Map<string, number>();
  let total = 0;
  for (const [match] of text.matchAll(WORD)) {
    const word = match.toLowerCase();
    counts.set(word, (counts.get(word) ?? 0) + 1);
    if (counts.size >= OBJECT_KEYS_MAX) {
      throw RpcError.of(
        'MESSAGE_TOO_LARGE',
        `text.count takes fewer than ${OBJECT_KEYS_MAX} distinct words; split the text and add up the counts`,
      );
    }
    total += 1;
    if (total % WORDS_PER_YIELD === 0) await setImmediate();
  }
  return { counts: Object.fromEntries(counts), total };
}

function textOf(input: unknown): string {
  if (typeof input === 'object' && input !== null && 'text' in input && typeof input.text === 'string')
    return input.text;
  throw RpcError.of('INPUT_INVALID', 'text.count takes { text: string }');
}

const WORD = /[\p{L}\p{N}]+/gu;
/** Yield to the event loop after this many words, so that a large text does not delay other calls. */
const WORDS_PER_YIELD = 20_000;
