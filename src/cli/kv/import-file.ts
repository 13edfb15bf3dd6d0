import { createReadStream } from 'node:fs';
import { isRecord, LIMITS } from '../../base/index.js';
import { readLines } from '../../system/index.js';
import { UsageError } from '../failure.js';
import { parseJson, STANDARD_INPUT } from '../input/read-input.js';
import { bytesOfBase64 } from './entry-format.js';

export interface ImportedKey {
  readonly key: string;
  /** A buffer, so that a large file does not fill the heap. */
  readonly value: Buffer;
}

export interface ImportFile {
  /** Each key once, with its last value. */
  readonly pairs: Iterable<ImportedKey>;
  /** A note for the user, if keys occur more than once. */
  readonly duplicates: string | undefined;
}

/**
 * Reads and validates a whole `kv export` file. `-` stands for standard input.
 *
 * @throws UsageError or FlotillaError `FILE_UNUSABLE`, with file and line
 */
export async function readImportFile(file: string): Promise<ImportFile> {
  const name = file === '-' ? STANDARD_INPUT : file;
  const pairs = new Map<string, ImportedKey>();
  let [number, duplicateCount, firstDuplicate] = [0, 0, ''];
  for await (const line of readLines(file === '-' ? process.stdin : createReadStream(file), name)) {
    number += 1;
    if (line.trim() === '') continue;
    const where = `${name}:${number}`;
    if (/^\s*(?:\[|\{\s*$)/.test(line)) {
      throw new UsageError(`${where}: each line must be one whole JSON object; \`jq -c\` converts other layouts`);
    }
    const pair = importedKeyOf(parseJson(line, name, number), where);
    if (pairs.has(pair.key)) {
      duplicateCount += 1;
      firstDuplicate ||= `${where} repeats the key ${JSON.stringify(pair.key)}`;
    }
    pairs.set(pair.key, pair);
  }
  const more = duplicateCount > 1 ? `, and ${duplicateCount - 1} more lines repeat a key` : '';
  return {
    pairs: pairs.values(),
    duplicates: duplicateCount === 0 ? undefined : `${firstDuplicate}${more}; the last value is used`,
  };
}

function importedKeyOf(line: unknown, where: string): ImportedKey {
  const { key, value, base64 } = isRecord(line) ? line : ({} as Record<string, unknown>);
  const text = value ?? base64;
  if (typeof key !== 'string' || typeof text !== 'string') {
    const content = base64 === undefined ? '"value"' : '"base64"';
    const wrong = typeof key === 'string' ? content : '"key"';
    const forms = '{"key":"...","value":"..."} or {"key":"...","base64":"..."}';
    throw new UsageError(`${where}: ${wrong} is missing or not a string; a line must be ${forms}`);
  }
  if (typeof value === 'string' && typeof base64 === 'string') {
    throw new UsageError(`${where}: the line has both "value" and "base64"; remove one`);
  }
  if (key === '') throw new UsageError(`${where}: the key is empty`);
  const bytes = typeof value === 'string' ? Buffer.from(value) : bytesOfBase64(text, `${where}: the value`);
  checkSize(`${where}: the key`, Buffer.byteLength(key), LIMITS.kvKeyBytesMax);
  checkSize(`${where}: the value`, bytes.length, LIMITS.kvLargeValueBytesMax);
  return { key, value: bytes };
}

function checkSize(what: string, bytes: number, bytesMax: number): void {
  if (bytes > bytesMax) throw new UsageError(`${what} has ${bytes} bytes; the maximum is ${bytesMax}`);
}
