/** The module that the workers get as `--service`: the search example, and a service with all kinds of calls. */
import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { bidiStream, clientStream, unary } from '../../../src/index.js';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';

export { indexes, search } from '../../../examples/search/handlers.js';

/** A counter per partition, which only `close` saves. An increment is lost or doubled unless each move keeps its order. */
export const Tally = definePartitioned(
  'tally',
  {
    /** Takes that many milliseconds. It is not idempotent, so no retry hides a failure. */
    increment: unary<number, void>(),
    read: unary<void, number>(),
    digest: clientStream<Uint8Array, string>(),
    echo: bidiStream<Uint8Array, Uint8Array>(),
  },
  { count: Number(process.env.TALLY_COUNT ?? 6) },
);

export const tallies = implementPartitioned(Tally, {
  async open({ number }) {
    const file = `tally-${number}`;
    return { file, value: existsSync(file) ? Number(await readFile(file, 'utf8')) : 0 };
  },
  close: ({ file, value }) => writeFile(file, String(value)),
  handlers: {
    async increment(tally, delayMs) {
      await sleep(delayMs);
      tally.value += 1;
    },
    read: ({ value }) => value,
    async digest(_tally, chunks) {
      const hash = createHash('sha256');
      for await (const chunk of chunks) hash.update(chunk);
      return hash.digest('hex');
    },
    async *echo(_tally, chunks) {
      yield* chunks;
    },
  },
});
