/**
 * Builds `lib`, which is what package.json exports, from the compiled modules in `dist/src`. It runs as the `prepare` script: that is
 * the one script that npm, pnpm and Yarn all run for an installation from git, and `npm pack` runs it too.
 */
import { once } from 'node:events';
import { chmodSync, copyFileSync, cpSync, existsSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Worker } from 'node:worker_threads';
import { bundle } from './bundle.mjs';
import { COMMON_JS_FILES } from './bundled-common-js.mjs';
import { addCommonJs } from './common-js.mjs';
import { fingerprint } from './fingerprint.mjs';
import { noticesOf } from './notices.mjs';
import { addX509 } from './x509.mjs';

const root = join(import.meta.dirname, '../..');
const lib = join(root, 'lib');
const source = join(root, 'dist/src');
const { bin, dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

// npm runs `prepare` twice for an installation from git, and for `npm ci && npm pack`.
const stamp = join(root, 'dist/lib.sha256');
const stamped = ['dist/src', 'scripts/package', 'package.json', 'package-lock.json', 'src/index.ts', 'lib'];
// The installed versions of the bundled packages may lag behind the lockfile.
stamped.push(
  ...[
    'koffi',
    'protobufjs',
    'denque',
    'sonic-boom',
    '@matrixai/quic',
    '@peculiar/x509',
    'valibot',
    'fastest-levenshtein',
  ].map((name) => `node_modules/${name}/package.json`),
);
// The commit is read at run time, so a new one needs no new bundles.
const state = () => `${process.version} ${fingerprint(root, stamped, 'commit.txt')}`;
if (existsSync(stamp) && readFileSync(stamp, 'utf8') === state()) {
  copyCommit();
  // Process tests compare this time with that of the sources.
  utimesSync(join(root, bin.flotilla), new Date(), new Date());
  process.exit();
}

rmSync(lib, { recursive: true, force: true });
const types = new Worker(new URL('./types.mjs', import.meta.url), { workerData: root });
const typesWritten = once(types, 'exit');
const modules = await bundle(root, Object.keys(dependencies));
types.postMessage(new Map(modules.filter(({ isEntry }) => isEntry).map(({ name, exports }) => [name, exports])));
const commonJsInputs = await addCommonJs(root);
await typesWritten;

const inputs = modules.flatMap(({ moduleIds }) => moduleIds);
inputs.push(...commonJsInputs, ...(await addX509(root)), ...COMMON_JS_FILES);
// The declarations include this package's types.
inputs.push(fileURLToPath(import.meta.resolve('@standard-schema/spec')));
writeFileSync(join(lib, 'LICENSES.txt'), `${noticesOf(inputs)}\n`);
for (const loader of ['msgpackr.cjs', 'tweetnacl.cjs']) {
  copyFileSync(join(root, 'scripts/package', loader), join(lib, loader));
}
chmodSync(join(root, bin.flotilla), 0o755);
copyCommit();
// Directors serve the page from a folder next to their code.
cpSync(join(source, 'dashboard/page'), join(lib, 'page'), { recursive: true });
// The source for `flotilla engine build`.
cpSync(join(source, 'cli/engine/crate'), join(lib, 'crate'), { recursive: true });
// The QUIC addons that `npm run build:engine` has built.
const addons = join(source, 'transport/quic/engine');
if (existsSync(addons)) cpSync(addons, join(lib, 'engine'), { recursive: true });
writeFileSync(stamp, state());

function copyCommit() {
  const [from, to] = [join(source, 'node/commit.txt'), join(lib, 'commit.txt')];
  if (existsSync(from)) copyFileSync(from, to);
  else rmSync(to, { force: true });
}
