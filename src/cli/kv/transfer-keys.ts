import { isWithin, type KeyInterval, OWN_PREFIX, RpcError, skipsOwnKeys } from '../../base/index.js';
import { type KeySelector, type Metadata, prefixRange } from '../../metadata/index.js';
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
  const parts = partsAroundOwnKeys(
    prefix === undefined ? { from: flags.from ?? '', to: flags.to } : prefixRange(prefix),
  );
  return await withMetadata(flags, async (metadata) => {
    let [count, leased, revision] = [0, 0, flags.revision];
    const notes: string[] = [];
    async function printKeys(selected: KeySelector): Promise<void> {
      for await (const page of metadata.pages(selected, { ...readOptions(flags), revision })) {
        const kept = flags.leased ? page.items : page.items.filter(({ lease }) => lease === 0);
        for (const { key, value } of kept) printJson({ key, ...valueJson(value) });
        count += kept.length;
        leased += page.items.length - kept.length;
        revision = page.revision;
      }
    }
    if (parts === undefined) await printKeys(keys);
    for (const part of parts ?? []) {
      await printKeys(part).catch((error: unknown) => {
        if (!isWithin(OWN_PREFIX, part) || RpcError.from(error).reason !== 'FORBIDDEN') throw error;
        notes.push(`actors, partitions and schedules left out (they need the permission read:${OWN_PREFIX}*)`);
      });
    }
    if (leased > 0) notes.push(`${leased} keys with a lease left out (--leased includes them)`);
    printError([`flotilla: exported ${count} keys as of revision ${revision}`, ...notes].join('; '));
    return EXIT_OK;
  });
}

/** Cuts a range that would skip Flotilla's own keys into parts, one of which names them. `undefined` for other ranges. */
function partsAroundOwnKeys({ from, to }: KeyInterval): KeyInterval[] | undefined {
  if (!skipsOwnKeys({ from, to })) return undefined;
  const own = prefixRange(OWN_PREFIX);
  const cuts = [own.from, own.to as string].filter((cut) => cut > from && (to === undefined || cut < to));
  return [from, ...cuts].map((start, at) => ({ from: start, to: cuts[at] ?? to }));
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
