import { checkRetainedBytes } from '../../support/heap.js';

/** Returns what `decode` returns, and throws if that takes much more memory than an input of this size justifies. */
export function withinMemory<T>(inputBytes: number, decode: () => T): T {
  const value = decode();
  checkRetainedBytes(decode, FIXED_BYTES + BYTES_PER_INPUT_BYTE_MAX * inputBytes);
  return value;
}

/** The most expensive values, such as an empty binary or a map with one integer key, take about half of this. */
const BYTES_PER_INPUT_BYTE_MAX = 300;
const FIXED_BYTES = 4_096;
