import type { KeyTable } from './key-table.js';
import { NO_ROW } from './row-pages.js';
import type { VersionTable } from './version-table.js';

/** The versions that a key has got in a revision and after it, including deletions. */
export interface VersionsFrom {
  /** The oldest of them; `NO_ROW` when there are none. */
  readonly first: number;
  readonly count: number;
}

/** Searches a key's versions backwards from the newest one. Returns `undefined` if there are more than `countMax` from `revision` on. */
export function versionsFrom(
  keys: KeyTable,
  versions: VersionTable,
  name: string,
  { revision, countMax }: { readonly revision: number; readonly countMax: number },
): VersionsFrom | undefined {
  const key = keys.find(name);
  let [first, count] = [NO_ROW, 0];
  if (key === NO_ROW) return { first, count };
  const oldest = keys.oldestOf(key);
  for (let version = keys.newestOf(key); versions.modRevisionOf(version) >= revision; ) {
    if (count === countMax) return undefined;
    first = version;
    count += 1;
    if (version === oldest) break;
    version = versions.olderThan(version);
  }
  return { first, count };
}
