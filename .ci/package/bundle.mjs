import { copyFileSync, cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { rollup } from 'rollup';

/**
 * Writes the modules of the npm package to `lib`: the API, the command and the threads, with their common parts in
 * files that they share. A package of single modules would have more files than most whole applications, and the command
 * would start in twice the time.
 *
 * @param dependencies the packages that stay packages of their own
 */
export async function bundle(root, dependencies) {
  const lib = join(root, 'lib');
  const source = join(root, 'dist/src');
  const result = await rollup({
    input: {
      index: join(source, 'index.js'),
      testing: join(source, 'testing/index.js'),
      tracing: join(source, 'tracing/index.js'),
      flotilla: join(source, 'cli/main.js'),
      'watchdog-thread': join(source, 'system/watchdog-thread.js'),
    },
    external: (id) => id.startsWith('node:') || dependencies.some((name) => id === name || id.startsWith(`${name}/`)),
    plugins: [ownParts(root), readSourceMaps],
    onwarn: (warning) => {
      throw new Error(warning.message);
    },
  });
  await result.write({ dir: lib, format: 'es', sourcemap: true, chunkFileNames: 'part-[hash].js' });
  if (existsSync(join(source, 'commit.txt'))) copyFileSync(join(source, 'commit.txt'), join(lib, 'commit.txt'));
  // Directors serve the page from the folder beside their code.
  cpSync(join(source, 'dashboard/page'), join(lib, 'page'), { recursive: true });
  for (const name of PARTS) copyFileSync(join(root, `node_modules/${name}/LICENSE`), join(lib, `${name}.LICENSE`));
  // `require` gets the same modules as `import`, so that a process has one class of each name.
  for (const name of ['index', 'testing', 'tracing']) {
    writeFileSync(join(lib, `${name}.cjs`), `'use strict';\nmodule.exports = require('./${name}.js');\n`);
  }
}

/**
 * Dependencies that become parts of the package. All who load the same copy of msgpackr share its list of extension types, and its
 * optional addon has an install script and makes nothing faster here. tweetnacl does not work in an application that esbuild has
 * bundled as a module, because it calls `require`.
 */
export const PARTS = ['msgpackr', 'tweetnacl'];

function ownParts(root) {
  const msgpackr = join(root, 'node_modules/msgpackr/index.js');
  const tweetnacl = join(root, 'node_modules/tweetnacl/nacl-fast.js');
  return {
    name: 'own-parts',
    resolveId: (id) => ({ msgpackr, tweetnacl })[id] ?? null,
    transform: (code, id) => {
      // The file with the commit lies beside the code of the package.
      if (id.endsWith('version.js')) return { code: code.replace('../commit.txt', './commit.txt'), map: null };
      if (id !== tweetnacl) return null;
      const before =
        "import * as crypto from 'node:crypto'; const require = () => crypto; const module = { exports: {} };";
      return { code: `${before}${code}\nexport default module.exports;`, map: null };
    },
  };
}

const readSourceMaps = {
  name: 'source-maps',
  load: (id) => {
    const code = readFileSync(id, 'utf8');
    return { code, map: existsSync(`${id}.map`) ? JSON.parse(readFileSync(`${id}.map`, 'utf8')) : null };
  },
};
