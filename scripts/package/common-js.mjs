import { realpathSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { rollup } from 'rollup';
import { ENTRIES } from './entries.mjs';

/**
 * Adds a CommonJS copy of the library to `lib`, for module loaders that cannot load ES modules, above all Jest. Node.js itself does
 * not load it: through the condition `module-sync` its `require` gets the ES modules, so that a process has one class of each name.
 *
 * @returns the absolute paths of the files that the copy includes
 */
export async function addCommonJs(root) {
  const dir = join(root, 'lib');
  const copy = await rollup({
    input: [...Object.keys(ENTRIES), 'watchdog-thread'].map((name) => join(dir, `${name}.js`)),
    external: (id) => !id.startsWith('.') && !isAbsolute(id) && id !== QUIC_LOADER,
    plugins: [quicLoader(root), keepCommonJs],
    treeshake: false,
    onwarn: (warning) => {
      throw new Error(warning.message);
    },
  });
  const { output } = await copy.write({
    dir,
    format: 'cjs',
    entryFileNames: '[name].cjs',
    chunkFileNames: 'part-[hash].cjs',
    paths: { '#msgpackr': 'msgpackr/index-no-eval' },
    generatedCode: 'es2015',
    dynamicImportInCjs: false,
  });
  return output.flatMap(({ moduleIds }) => moduleIds);
}

const keepCommonJs = {
  name: 'keep-common-js',
  resolveId: (id) => (id.endsWith('.cjs') ? { id, external: true } : null),
};

const QUIC_LOADER = '@matrixai/quic/native/index.js';

/**
 * The QUIC package has only ES modules, so the copy includes the one that loads the addon. That module keeps its original URL: the
 * addon is a dependency of the QUIC package, and with pnpm and Yarn it can be resolved only from there.
 */
function quicLoader(root) {
  const native = realpathSync(join(root, 'node_modules/@matrixai/quic/dist/native'));
  const manifest = "require('node:url').pathToFileURL(require.resolve('@matrixai/quic/package.json'))";
  return {
    name: 'quic-loader',
    resolveId: (id) => (id === QUIC_LOADER ? join(native, 'index.js') : null),
    resolveImportMeta: (property, { moduleId }) =>
      property === 'url' && moduleId.startsWith(native) ? `new URL('dist/native/quiche.js', ${manifest}).href` : null,
  };
}
