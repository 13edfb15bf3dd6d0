import { buffer } from 'node:stream/consumers';
import type { KeySelector, Metadata, RangeKeysOptions } from '../../metadata/index.js';
import { withMetadata } from '../connect-client.js';
import { CommandFailure, EXIT_OK, UsageError } from '../failure.js';
import type { ConnectFlags } from '../input/shared-options.js';
import { print, printData, printError, printJson } from '../output/print.js';
import { StopRequest } from '../serving/stop-request.js';
import { entryJson, entryLine, eventJson, eventLine, oneLine } from './entry-format.js';
import { type KvFlags, type ReadFlags, readOptions, type SelectionFlags, selectionOf } from './options.js';

export interface RangeFlags extends ReadFlags, SelectionFlags {
  readonly limit?: number;
  readonly keysOnly: boolean;
  readonly count: boolean;
}

/** Runs `kv get`, which prints the bytes of the value unchanged, and a newline. */
export async function runGet(key: string, flags: ReadFlags): Promise<number> {
  const entry = await withMetadata(flags, (metadata) => metadata.get(key, readOptions(flags)));
  if (entry === undefined) throw new CommandFailure(`there is no key ${JSON.stringify(key)}`, 'KEY_MISSING');
  if (flags.json) printJson(entryJson(entry));
  else printData(entry.value);
  return EXIT_OK;
}

export async function runRange(prefix: string | undefined, flags: RangeFlags): Promise<number> {
  const keys = selectionOf(prefix, flags);
  if (flags.count && (flags.keysOnly || flags.limit !== undefined)) {
    const other = flags.keysOnly ? 'keys-only' : 'limit';
    throw new UsageError(`option '--count' cannot be used with option '--${other}'`);
  }
  await withMetadata(flags, async (metadata) => {
    const { limit, keysOnly, json } = flags;
    if (!flags.count) return await printRange(metadata, keys, { ...readOptions(flags), limit, keysOnly }, json);
    const count = await metadata.count(keys, readOptions(flags));
    if (json) printJson({ count });
    else print(String(count));
  });
  return EXIT_OK;
}

/** Prints text lines as they arrive, but JSON as one document. */
async function printRange(
  metadata: Metadata,
  keys: KeySelector,
  options: RangeKeysOptions,
  json: boolean,
): Promise<void> {
  const { keysOnly = false } = options;
  if (json) {
    const { items, revision, more } = await metadata.range(keys, options);
    printJson({ items: items.map((item) => entryJson(item, keysOnly)), revision, more });
  } else
    for await (const item of metadata.entries(keys, options)) print(keysOnly ? oneLine(item.key) : entryLine(item));
}

export interface PutFlags extends KvFlags {
  readonly lease?: number;
}

export interface DeleteFlags extends KvFlags {
  readonly prefix?: string;
}

/** Runs `kv put`, which prints the revision of the change. */
export async function runPut(key: string, text: string, flags: PutFlags): Promise<number> {
  const value = text === '-' ? await buffer(process.stdin) : text;
  const { timeout: timeoutMs, lease: ttlMs, json } = flags;
  const { revision, lease } = await withMetadata(flags, async (metadata) => {
    // The lease is never renewed, so the key is deleted after `ttlMs`.
    const granted = ttlMs === undefined ? undefined : await metadata.lease(ttlMs, { timeoutMs });
    const result = await metadata.put(key, value, { timeoutMs, lease: granted });
    return { revision: result.revision, lease: granted?.id };
  });
  if (json) printJson({ revision, ...(lease === undefined ? {} : { lease }) });
  else print(`revision ${revision}`);
  return EXIT_OK;
}

/** Runs `kv del`, which prints how many keys were deleted. */
export async function runDelete(key: string | undefined, flags: DeleteFlags): Promise<number> {
  const keys = keysToDelete(key, flags);
  const { deleted, revision } = await withMetadata(flags, (metadata) =>
    metadata.delete(keys, { timeoutMs: flags.timeout }),
  );
  if (flags.json) printJson({ deleted, revision });
  else print(String(deleted));
  return EXIT_OK;
}

function keysToDelete(key: string | undefined, { prefix }: DeleteFlags): KeySelector {
  if (key !== undefined && prefix !== undefined) throw new UsageError("KEY cannot be used with option '--prefix'");
  if (key !== undefined) return key;
  if (prefix === undefined) throw new UsageError("give a KEY, or several keys with option '--prefix'");
  if (prefix === '') {
    throw new UsageError("option '--prefix' is empty, which would delete all keys: give the text that they begin with");
  }
  return { prefix };
}

export interface WatchFlags extends ConnectFlags, SelectionFlags {
  readonly fromRevision?: number;
}

/** Runs `kv watch`, which prints changes until a signal ends it. */
export async function runWatch(prefix: string | undefined, flags: WatchFlags): Promise<number> {
  const keys = selectionOf(prefix, flags);
  return await withMetadata(flags, async (metadata) => {
    const { signal } = new StopRequest();
    const watch = metadata.watch(keys, { fromRevision: flags.fromRevision, signal });
    try {
      // This line goes to stderr, because scripts read the changes from stdout.
      printError(`flotilla: watching after revision ${await watch.ready()}`);
      for await (const event of watch) {
        if (flags.json) printJson(eventJson(event));
        else print(eventLine(event));
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    return EXIT_OK;
  });
}
