import { isBuiltin } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/** The CommonJS modules that become a part of the package. */
export const COMMON_JS_NAMES = [
  // The copy must be private, because an application can configure its own to round 64-bit integers. The rest of it has 4 MB.
  'protobufjs/minimal.js',
  // Importing CommonJS would slow the start of every client. It remains a dependency, because the type declarations import it.
  'denque',
  // The same, and its `require` calls would fail in an application that is bundled as an ES module.
  'sonic-boom',
];

/** The esbuild plugin that turns each `require` of a built-in module into an import, by way of two small modules. */
const importedBuiltins = {
  name: 'imported-builtins',
  setup(bundler) {
    bundler.onResolve({ filter: /^\w/ }, ({ path, kind, namespace }) => {
      if (kind !== 'require-call' || !isBuiltin(path)) return undefined;
      return { path, namespace: namespace === 'file' ? 'required' : 'imported' };
    });
    bundler.onLoad({ filter: /./, namespace: 'required' }, ({ path }) => ({
      contents: `module.exports = require('${path}').default;`,
    }));
    bundler.onLoad({ filter: /./, namespace: 'imported' }, ({ path }) => ({
      contents: `export { default } from 'node:${path.replace(/^node:/, '')}';`,
    }));
  },
};

const modules = await Promise.all(COMMON_JS_NAMES.map(convert));

/** The Rollup plugin that includes them, in the chunks that use them. */
export const bundledCommonJs = {
  name: 'bundled-common-js',
  resolveId(id) {
    const entry = modules.find(({ name }) => name === id)?.entry;
    return entry === undefined ? null : { id: entry, moduleSideEffects: false };
  },
  load: (id) => modules.find(({ entry }) => entry === id)?.code ?? null,
};

/** The absolute paths of the files that the plugin includes, for the licence notices. */
export const COMMON_JS_FILES = modules.flatMap(({ files }) => files);

/** Converts a module and its imports to one ES module, because Rollup cannot read CommonJS. */
async function convert(name) {
  const entry = fileURLToPath(import.meta.resolve(name));
  const folder = join(entry, '..');
  const { outputFiles, metafile } = await build({
    entryPoints: [entry],
    absWorkingDir: folder,
    bundle: true,
    format: 'esm',
    platform: 'node',
    plugins: [importedBuiltins],
    // Every client loads two of them.
    minifyIdentifiers: true,
    metafile: true,
    write: false,
  });
  const files = Object.keys(metafile.inputs).map((file) => join(folder, file));
  return { name, entry, code: outputFiles[0].text, files };
}
