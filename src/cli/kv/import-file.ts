import { isRecord, LIMITS } from '../../base/index.js';
import { UsageError } from '../failure.js';
import { readJsonLinesFile } from '../input/read-input.js';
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
  const pairs = new Map<string, ImportedKey>();
  let [duplicateCount, firstDuplicate] = [0, ''];
  for await (const { value, where } of readJsonLinesFile(file, ADVICE)) {
    const pair = importedKeyOf(value, where);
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
  if (!isRecord(line)) throw new UsageError(`${where}: the line is not an object; ${ADVICE}`);
  const { key, value, base64, ...others } = line;
  // Other fields are the only sign of another format, whose "value" may not be text.
  const foreign = Object.keys(others).find((name) => !ENTRY_FIELDS.has(name) || typeof others[name] !== 'number');
  if (foreign !== undefined)
    throw new UsageError(`${where}: ${JSON.stringify(foreign)} is an unknown field; ${ADVICE}`);
  const text = value ?? base64;
  if (typeof key !== 'string' || typeof text !== 'string') {
    const content = base64 === undefined ? '"value"' : '"base64"';
    const wrong = typeof key === 'string' ? content : '"key"';
    throw new UsageError(`${where}: ${wrong} is missing or not a string; a line must be ${FORMS}`);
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

/** The numbers that `kv get --json` adds to an entry. They are ignored. */
const ENTRY_FIELDS = new Set(['createRevision', 'modRevision', 'version', 'lease']);
const FORMS = '{"key":"...","value":"..."} or {"key":"...","base64":"..."}';
const ADVICE = `a line must be ${FORMS}. The exports of etcd and Consul are in base64: convert that of \`etcdctl get -w json\` with \`jq -c '.kvs[] | {key: (.key | @base64d), base64: (.value // "")}'\`, and that of \`consul kv export\` with \`jq -c '.[] | {key, base64: .value}'\``;
