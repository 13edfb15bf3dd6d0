/** The source and the sink of every system's streams. */
import { randomBytes } from 'node:crypto';

/** The size in which Node.js reads files. */
const CHUNK = randomBytes(65_536);

/** Yields exactly `sizeBytes`. All chunks share one buffer, which never changes. */
export async function* chunksOf(sizeBytes: number): AsyncGenerator<Uint8Array> {
  for (let leftBytes = sizeBytes; leftBytes > 0; leftBytes -= CHUNK.length) yield CHUNK.subarray(0, leftBytes);
}

export async function countMessages(messages: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of messages) count++;
  return count;
}

export async function countBytes(chunks: AsyncIterable<Uint8Array>): Promise<number> {
  let bytes = 0;
  for await (const chunk of chunks) bytes += chunk.length;
  return bytes;
}
