import type { Metadata } from '../../metadata/index.js';
import { withMetadata } from '../connect-client.js';
import { EXIT_OK } from '../failure.js';
import { print, printError, printJson } from '../output/print.js';
import { ProgressLine } from '../output/progress-line.js';
import { valueJson } from './entry-format.js';
import { type ImportedKey, readImportFile } from './import-file.js';
import { type KvFlags, type ReadFlags, readOptions, type SelectionFlags, selectionOf } from './options.js';

export interface ExportFlags extends ReadFlags, SelectionFlags {
  readonly leased: boolean;
}

/** Runs `kv export`, which prints one JSON object per key, all as they were at one revision. */
export async function runExport(prefix: string | undefined, flags: ExportFlags): Promise<number> {
  const keys = selectionOf(prefix, flags);
  return await withMetadata(flags, async (metadata) => {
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

/** Runs `kv import`, which puts the keys that `kv export` printed. It checks the whole file first, and can be retried after a failure. */
export async function runImport(file: string, flags: KvFlags): Promise<number> {
  const { pairs, duplicates } = await readImportFile(file);
  if (duplicates !== undefined) printError(`flotilla: ${duplicates}`);
  const progress = new ProgressLine();
  return await withMetadata(flags, async (metadata) => {
    let count = 0;
    let revision = 0;
    try {
      for (const batch of batchesOf(pairs)) {
        revision = await putAll(metadata, batch, flags.timeout);
        count += batch.length;
        progress.show(`imported ${count} keys`);
      }
    } catch (error) {
      progress.end();
      printError(
        `flotilla: the import is incomplete: ${count} keys were written, and possibly more; it can be run again`,
      );
      throw error;
    }
    progress.end();
    if (flags.json) printJson({ count, revision });
    else print(`imported ${count} keys; revision ${revision}`);
    return EXIT_OK;
  });
}

/** Puts issued in one event-loop iteration share a call and a log entry. Returns the last revision. */
async function putAll(metadata: Metadata, pairs: readonly ImportedKey[], timeoutMs: number): Promise<number> {
  const results = await Promise.all(pairs.map(({ key, value }) => metadata.put(key, value, { timeoutMs })));
  return Math.max(...results.map(({ revision }) => revision));
}

function* batchesOf(pairs: Iterable<ImportedKey>): Generator<readonly ImportedKey[]> {
  let batch: ImportedKey[] = [];
  let bytes = 0;
  for (const pair of pairs) {
    batch.push(pair);
    bytes += pair.key.length + pair.value.length;
    if (batch.length < BATCH_KEYS && bytes < BATCH_BYTES) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

const BATCH_KEYS = 500;
const BATCH_BYTES = 1024 * 1024;
