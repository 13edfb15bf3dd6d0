/** Prepares the private copy of msgpackr that the package includes (`bundleDependencies`). */
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const root = join(import.meta.dirname, '../..');
const folder = join(root, 'node_modules/msgpackr');

// Flotilla does not load the optional addon msgpackr-extract. As a dependency, its install script makes `pnpm add` fail. Packed,
// it would put one platform's binary into the tarball. Declared but not packed, it makes the application's `npm ci` fail.
const file = join(folder, 'package.json');
const { optionalDependencies, ...manifest } = JSON.parse(readFileSync(file, 'utf8'));
if (optionalDependencies !== undefined) {
  // The file may be a hard link into a package manager's store, so it is replaced and not overwritten.
  writeFileSync(`${file}.tmp`, `${JSON.stringify(manifest, null, 2)}\n`);
  renameSync(`${file}.tmp`, file);
}
// `npm pack` would take the dependencies from this cache, which each `npm install` fills from package-lock.json.
rmSync(join(root, 'node_modules/.package-lock.json'), { force: true });

// After building a git dependency, pnpm deletes its `node_modules`, and does not install the bundled dependencies.
if (process.env.npm_config_user_agent?.startsWith('pnpm/')) {
  cpSync(folder, join(root, 'lib/node_modules/msgpackr'), { recursive: true, dereference: true });
}
