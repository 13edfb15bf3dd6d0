import type { KeySelector } from '../../metadata/index.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK, UsageError } from '../failure.js';
import { readBytes } from '../input/read-input.js';
import { print, printJson } from '../output/print.js';
import type { KvFlags } from './options.js';

export interface PutFlags extends KvFlags {
  readonly lease?: number;
}

export interface DeleteFlags extends KvFlags {
  readonly prefix?: string;
}

/** Runs `kv put`, which prints the revision of the change. */
export async function runPut(key: string, text: string, flags: PutFlags): Promise<number> {
  const value = text === '-' ? await readBytes() : text;
  const { timeout: timeoutMs, lease: ttlMs, json } = flags;
  const { revision, lease } = await withDirectors(flags, async ({ metadata }) => {
    // The lease is never renewed, so the key is deleted when `ttlMs` is over.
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
  const { deleted, revision } = await withDirectors(flags, ({ metadata }) =>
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
