import { join } from 'node:path';
import { build } from 'esbuild';

export const X509 = '@peculiar/x509';

/**
 * Adds the X.509 library to `lib` as one CommonJS file. Jest cannot load its ES modules, and under Plug'n'Play its parts do not
 * find their peer dependencies.
 *
 * @returns the absolute paths of the bundle's inputs
 */
export async function addX509(root) {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [X509],
    outfile: 'lib/x509.cjs',
    bundle: true,
    format: 'cjs',
    platform: 'node',
    // Otherwise the file would contain the paths of its inputs, which depend on the installation.
    minify: true,
    keepNames: true,
    lineLimit: 120,
    metafile: true,
  });
  return Object.keys(metafile.inputs).map((file) => join(root, file));
}
