import type { KeyTable } from './key-table.js';
import { NO_ROW } from './row-pages.js';
import type { VersionTable } from './version-table.js';

/**
 * The version that a key had after a revision, if that is a value and still known; otherwise `NO_ROW`.
 *
 * @param search counts the versions that were skipped
 */
export function versionAt(
  keys: KeyTable,
  versions: VersionTable,
  key: number,
  revision: number,
  search: { skipped: number },
): number {
  const [oldest, newest] = [keys.oldestOf(key), keys.newestOf(key)];
  const [first, last] = [versions.modRevisionOf(oldest), versions.modRevisionOf(newest)];
  if (first > revision) return NO_ROW;
  // A key may have as many versions as the history has revisions: the search begins at the end that is likely nearer.
  let version = newest;
  if (revision < last && revision - first < last - revision) {
    for (version = oldest; versions.modRevisionOf(versions.newerThan(version)) <= revision; search.skipped += 1) {
      version = versions.newerThan(version);
    }
  } else for (; versions.modRevisionOf(version) > revision; search.skipped += 1) version = versions.olderThan(version);
  return versions.isLive(version) ? version : NO_ROW;
}
