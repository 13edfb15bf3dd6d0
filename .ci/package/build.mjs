/**
 * Builds `lib`, which is what package.json exports, from the compiled modules in `dist/src`. It runs as the `prepare` script: that is
 * the one script that npm, pnpm and Yarn all run for an installation from git, and `npm pack` runs it too.
 */
import { chmodSync, copyFileSync, cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bundle, LICENSES } from './bundle.mjs';
import { addCommonJs } from './common-js.mjs';
import { bundleTypes } from './types.mjs';

const root = join(fileURLToPath(import.meta.url), '../../..');
const lib = join(root, 'lib');
const source = join(root, 'dist/src');
const { bin, dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

rmSync(lib, { recursive: true, force: true });
const values = await bundle(root, Object.keys(dependencies));
await addCommonJs(root);
await bundleTypes(root, values);

chmodSync(join(root, bin.flotilla), 0o755);
if (existsSync(join(source, 'commit.txt'))) copyFileSync(join(source, 'commit.txt'), join(lib, 'commit.txt'));
// Directors serve the page from a folder next to their code.
cpSync(join(source, 'dashboard/page'), join(lib, 'page'), { recursive: true });
// The QUIC addons that `npm run build:engine` has built.
const addons = join(source, 'transport/quic/engine');
if (existsSync(addons)) cpSync(addons, join(lib, 'engine'), { recursive: true });
for (const [name, file] of Object.entries(LICENSES)) {
  copyFileSync(join(root, 'node_modules', file), join(lib, `${name}.LICENSE`));
}
