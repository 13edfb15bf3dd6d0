import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { bidiStream, clientStream, defineService, serverStream, unary } from '../../../src/index.js';

/** Work that takes time. Only `follow` is idempotent, so no retry can hide the failure of another method. */
export const Work = defineService('work', {
  /** Returns the chunk at the given time. */
  hold: unary<{ chunk: Chunk; untilMs: number }, Chunk>(),
  download: serverStream<Sequence, Chunk>(),
  follow: serverStream<Sequence, Chunk>({
    idempotent: true,
    resume: (sequence, last) => ({ ...sequence, from: last.index + 1 }),
  }),
  /** Returns the number of chunks. */
  upload: clientStream<Chunk, number>(),
  echo: bidiStream<Chunk, Chunk>(),
});

/** Chunks on a fixed schedule, so that a busy machine changes neither their number nor the time of the last one. */
export interface Sequence {
  /** The Unix time of chunk 0. */
  readonly startMs: number;
  readonly intervalMs: number;
  readonly from: number;
  readonly count: number;
  readonly chunkBytes: number;
}

export interface Chunk {
  readonly index: number;
  readonly sizeBytes: number;
  readonly payload: Uint8Array;
}

export async function* produce({ startMs, intervalMs, from, count, chunkBytes }: Sequence): AsyncGenerator<Chunk> {
  for (let index = from; index < count; index += 1) {
    await sleep(Math.max(0, startMs + index * intervalMs - Date.now()));
    yield chunkOf(index, chunkBytes);
  }
}

/**
 * Returns the number of chunks.
 *
 * @throws Error if one is skipped, repeated or damaged
 */
export async function consume(chunks: AsyncIterable<Chunk> | Iterable<Chunk>): Promise<number> {
  let count = 0;
  for await (const { index, sizeBytes, payload } of chunks) {
    if (index !== count) throw new Error(`received chunk ${index} instead of ${count}`);
    if (Buffer.compare(payload, chunkOf(index, sizeBytes).payload) !== 0) throw new Error(`chunk ${index} is damaged`);
    count += 1;
  }
  return count;
}

/** The payload is incompressible, so it has this size on the wire. */
export function chunkOf(index: number, sizeBytes: number): Chunk {
  const payload = createHash('shake128', { outputLength: sizeBytes }).update(String(index)).digest();
  return { index, sizeBytes, payload };
}
