import { UsageError } from './texts.js';

/**
 * Divides a text into parts of `partBytes` or a little more. Each part ends after white space, so that no term is
 * divided. The bytes can be searched directly, because in UTF-8 a white space byte never belongs to another character.
 *
 * @throws UsageError when the text has no white space for a long stretch
 */
export function cutIntoParts(name: string, bytes: Buffer, partBytes: number): Buffer[] {
  const parts: Buffer[] = [];
  for (let start = 0; start < bytes.length;) {
    let end = Math.min(start + partBytes, bytes.length);
    while (end < bytes.length && !isSpace(bytes[end - 1])) {
      if (end - start >= PART_BYTES_MAX) {
        throw new UsageError(`${name} has no white space within ${PART_BYTES_MAX} bytes: is it a text file?`);
      }
      end += 1;
    }
    parts.push(bytes.subarray(start, end));
    start = end;
  }
  return parts;
}

/** Yields the messages of one stream, of `chunkBytes` each. A message may end within a term or a character. */
export function* chunksOf(part: Buffer, chunkBytes: number): Generator<Buffer> {
  for (let start = 0; start < part.length; start += chunkBytes) yield part.subarray(start, start + chunkBytes);
}

function isSpace(byte: number | undefined): boolean {
  return byte === 0x20 || (byte !== undefined && byte >= 0x09 && byte <= 0x0d);
}

/** The reply contains all terms of a part, and must not exceed the limit for messages. */
const PART_BYTES_MAX = 1024 * 1024;
