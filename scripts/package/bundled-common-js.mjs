import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

/** The CommonJS modules that become a part of the package. */
export const COMMON_JS_NAMES = [
  // The copy must be private, because an application can configure its own to round 64-bit integers. The rest of it has 4 MB.
  'protobufjs/minimal.js',
  // Importing CommonJS would slow the start of every client. It remains a dependency, because the type declarations import it.
  'denque',
];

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
    metafile: true,
    write: false,
  });
  const files = Object.keys(metafile.inputs).map((file) => join(folder, file));
  return { name, entry, code: outputFiles[0].text, files };
}
