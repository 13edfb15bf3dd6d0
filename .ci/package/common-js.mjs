import { realpathSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { rollup } from 'rollup';
import { ENTRIES } from './entries.mjs';

/**
 * Adds a CommonJS copy of the library to `lib`, for module loaders that cannot load ES modules, above all Jest. Node.js itself does
 * not load it: through the condition `module-sync` its `require` gets the ES modules, so that a process has one class of each name.
 */
export async function addCommonJs(root) {
  const dir = join(root, 'lib');
  const copy = await rollup({
    input: [...Object.keys(ENTRIES), 'watchdog-thread'].map((name) => join(dir, `${name}.js`)),
    external: (id) => !id.startsWith('.') && !isAbsolute(id) && id !== QUIC_LOADER && id !== REALMS,
    plugins: [quicLoader(root), anyRealm],
    treeshake: false,
    onwarn: (warning) => {
      throw new Error(warning.message);
    },
  });
  await copy.write({
    dir,
    format: 'cjs',
    entryFileNames: '[name].cjs',
    chunkFileNames: 'part-[hash].cjs',
    generatedCode: 'es2015',
    dynamicImportInCjs: false,
  });
}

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

const CHECKS = {
  ArrayBuffer: 'types.isArrayBuffer(value)',
  Date: 'types.isDate(value)',
  Error: 'types.isNativeError(value)',
  Map: 'types.isMap(value)',
  Promise: 'types.isPromise(value)',
  RangeError: "(types.isNativeError(value) && value.name === 'RangeError')",
  RegExp: 'types.isRegExp(value)',
  Set: 'types.isSet(value)',
  Uint8Array: 'types.isUint8Array(value)',
};
const INSTANCE_OF = new RegExp(`\\binstanceof\\s+(${Object.keys(CHECKS).join('|')})\\b`, 'g');
const REALMS = 'flotilla:any-realm';
const REALMS_CODE = [
  "import { types } from 'node:util';",
  ...Object.entries(CHECKS).map(
    ([name, check]) =>
      `export const Any${name} = { [Symbol.hasInstance]: (value) => value instanceof globalThis.${name} || ${check} };`,
  ),
].join('\n');

/**
 * Jest runs code in a realm with its own built-in classes, while Node.js and addons create their errors, promises and buffers in the
 * main realm. In the copy, `instanceof` with one of the classes above accepts the instances of all realms.
 */
const anyRealm = {
  name: 'any-realm',
  resolveId: (id) => (id === REALMS ? id : null),
  load: (id) => (id === REALMS ? REALMS_CODE : null),
  transform: (code) => {
    const changed = code.replaceAll(INSTANCE_OF, 'instanceof Any$1');
    if (changed === code) return null;
    return `import { ${Object.keys(CHECKS).map((name) => `Any${name}`)} } from '${REALMS}';${changed}`;
  },
};
