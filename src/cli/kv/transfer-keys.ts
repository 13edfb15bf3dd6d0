import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { FlotillaError, messageOf } from '../../base/index.js';
import type { Metadata } from '../../metadata/index.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK, UsageError } from '../failure.js';
import { parseJson } from '../input/read-input.js';
import { print, printError, printJson } from '../output/print.js';
import { ProgressLine } from '../output/progress-line.js';
import { valueJson } from './entry-format.js';
import { type KvFlags, type ReadFlags, readOptions, type SelectionFlags, selectionOf } from './options.js';

export interface ExportFlags extends ReadFlags, SelectionFlags {
  readonly leased: boolean;
}

/** Runs `kv export`, which prints one JSON object per key, all as they were at one revision. */
export async function runExport(prefix: string | undefined, flags: ExportFlags): Promise<number> {
  const keys = selectionOf(prefix, flags);
  return await withDirectors(flags, async ({ metadata }) => {
    let [count, leftOut, at] = [0, 0, 0];
    for await (const { items, revision } of metadata.pages(keys, readOptions(flags))) {
      const kept = flags.leased ? items : items.filter(({ lease }) => lease === 0);
      for (const { key, value } of kept) printJson({ key, ...valueJson(value) });
      count += kept.length;
      leftOut += items.length - kept.length;
      at = revision;
    }
    const rest = leftOut === 0 ? '' : `; ${leftOut} keys with a lease left out (--leased includes them)`;
    printError(`flotilla: exported ${count} keys as of revision ${at}${rest}`);
    return EXIT_OK;
  });
}

/** Runs `kv import`, which puts the keys that `kv export` printed. It can be repeated after a failure. */
export async function runImport(file: string, flags: KvFlags): Promise<number> {
  const progress = new ProgressLine();
  return await withDirectors(flags, async ({ metadata }) => {
    let count = 0;
    let revision = 0;
    try {
      for await (const batch of batchesOf(linesOf(file))) {
        revision = await putAll(metadata, batch, flags.timeout);
        count += batch.length;
        progress.show(`imported ${count} keys`);
      }
    } finally {
      progress.end();
    }
    if (flags.json) printJson({ count, revision });
    else print(`imported ${count} keys; revision ${revision}`);
    return EXIT_OK;
  });
}

interface Pair {
  readonly key: string;
  readonly value: string | Buffer;
}

/** Puts of one turn of the event loop share a call and a log entry. Returns the last revision. */
async function putAll(metadata: Metadata, pairs: readonly Pair[], timeoutMs: number): Promise<number> {
  const results = await Promise.all(pairs.map(({ key, value }) => metadata.put(key, value, { timeoutMs })));
  return Math.max(...results.map(({ revision }) => revision));
}

async function* batchesOf(lines: AsyncIterable<string>): AsyncGenerator<readonly Pair[]> {
  let batch: Pair[] = [];
  let number = 0;
  let bytes = 0;
  for await (const line of lines) {
    number += 1;
    if (line.trim() === '') continue;
    batch.push(pairOf(parseJson(line, `line ${number}`), number));
    bytes += line.length;
    if (batch.length < BATCH_KEYS && bytes < BATCH_BYTES) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

/** Returns a key and its value from a line. @throws UsageError */
function pairOf(line: unknown, number: number): Pair {
  const { key, value, base64 } = (line ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof key === 'string' && typeof value === 'string') return { key, value };
  if (typeof key === 'string' && typeof base64 === 'string') return { key, value: Buffer.from(base64, 'base64') };
  throw new UsageError(`line ${number} has to be {"key":"...","value":"..."} or {"key":"...","base64":"..."}`);
}

async function* linesOf(file: string): AsyncGenerator<string> {
  const input = file === '-' ? process.stdin : createReadStream(file);
  try {
    yield* createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY });
  } catch (error) {
    throw new FlotillaError('FILE_UNUSABLE', `${file} cannot be read (${messageOf(error)})`);
  }
}

const BATCH_KEYS = 500;
const BATCH_BYTES = 1024 * 1024;
