import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { FlotillaError } from '../base/index.js';
import { decodeText, unreadable } from './text-file.js';

/**
 * Yields the lines of a stream of bytes as they arrive, without line endings, and destroys the stream afterwards.
 *
 * @param name name of the file or stream, for error messages
 * @throws FlotillaError `FILE_UNUSABLE`
 */
export async function* readLines(input: Readable, name: string): AsyncGenerator<string, void> {
  // Latin-1 preserves the bytes. In UTF-8, `readline` would replace invalid ones, and may split a JSON string at U+2028.
  const lines = createInterface({ input: input.setEncoding('latin1'), crlfDelay: Number.POSITIVE_INFINITY });
  let number = 0;
  try {
    for await (const line of lines) {
      number += 1;
      yield decodeText(Buffer.from(line, 'latin1'), `${name}:${number}`);
    }
  } catch (error) {
    throw error instanceof FlotillaError ? error : unreadable(name, error);
  } finally {
    input.destroy();
  }
}
