import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';

/**
 * Returns a hash of the names and contents of files and folders, except files named `ignoredName`. The paths are relative to
 * `root`, and need not exist.
 */
export function fingerprint(root, paths, ignoredName) {
  const hash = createHash('sha256');
  const add = (path) => {
    const file = join(root, path);
    if (statSync(file).isDirectory()) for (const name of readdirSync(file).sort()) add(join(path, name));
    else if (basename(path) !== ignoredName) hash.update(`${path}\0`).update(readFileSync(file));
  };
  for (const path of paths) if (existsSync(join(root, path))) add(path);
  return hash.digest('hex');
}
