import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';

const NAME = 'protobufjs/minimal.js';
const entry = fileURLToPath(import.meta.resolve(NAME));
const folder = join(entry, '..');
// Rollup cannot read CommonJS.
const { outputFiles, metafile } = await build({
  entryPoints: [entry],
  absWorkingDir: folder,
  bundle: true,
  format: 'esm',
  platform: 'node',
  metafile: true,
  write: false,
});

/**
 * The Rollup plugin that makes the reader and writer of protobufjs a part of the package. The copy must be private, because an
 * application can configure its own to round 64-bit integers. The rest of protobufjs has 4 MB, and is not needed.
 */
export const protobufjs = {
  name: 'protobufjs',
  resolveId: (id) => (id === NAME ? entry : null),
  load: (id) => (id === entry ? outputFiles[0].text : null),
};

/** The absolute paths of the files that the plugin includes, for the licence notices. */
export const PROTOBUFJS_FILES = Object.keys(metafile.inputs).map((file) => join(folder, file));
