/**
 * Finishes `dist` after compilation. Output of deleted sources is removed, so that deleted tests do not run. `dist` becomes
 * a separate package and gets the QUIC addon's files, and `commit.txt` records the commit from which the code was built.
 */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ENTRIES, subpathOf } from './package/entries.mjs';
import { stampAddon } from './stamp-addon.mjs';

const root = join(import.meta.dirname, '..');
const { name, type } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

for (const file of readdirSync(join(root, 'dist'), { recursive: true })) {
  const source = file.replace(/\.(?:js|js\.map|d\.ts)$/, '.ts');
  if (source !== file && !existsSync(join(root, source))) rmSync(join(root, 'dist', file));
}

// Node.js resolves a package's own name with the nearest package.json. With this one, the examples import `dist/src` like the
// tests do, instead of a second copy of each class from `lib`.
const exports = Object.fromEntries(Object.entries(ENTRIES).map(([entry, path]) => [subpathOf(entry), `./${path}.js`]));
writeIfChanged(join(root, 'dist/package.json'), JSON.stringify({ name, private: true, type, exports }, null, 2));

stampAddon(root);

const commitFile = join(root, 'dist/src/node/commit.txt');
// A package that was unpacked within another repository must not take the commit of that one.
const commit = existsSync(join(root, '.git')) ? gitCommit() : undefined;
if (commit === undefined) rmSync(commitFile, { force: true });
else writeIfChanged(commitFile, commit);

/** A build may run while programs of the previous one start, and these must not read a half-written file. */
function writeIfChanged(file, text) {
  if (!existsSync(file) || readFileSync(file, 'utf8') !== text) writeFileSync(file, text);
}

function gitCommit() {
  try {
    const output = execFileSync('git', ['rev-parse', '--short=7', 'HEAD'], {
      cwd: root,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    return `${output}`.trim();
  } catch {
    return undefined;
  }
}
