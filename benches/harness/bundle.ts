import { readFile } from 'node:fs/promises';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { build } from 'esbuild';

/**
 * Bundles a module with the project's modules that it imports, as the package does, so that a process starts faster.
 * Resolves to the URL of the bundle, which is in a folder next to the module.
 */
export async function bundled(entry: URL): Promise<string> {
  const outdir = fileURLToPath(new URL('./bundle', entry));
  // Modules locate the addon and the files of threads relative to their own URL.
  const keepUrl = async ({ path }: { readonly path: string }) => ({
    contents: (await readFile(path, 'utf8')).replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path).href)),
  });
  await build({
    entryPoints: [fileURLToPath(entry)],
    outdir,
    entryNames: 'main',
    // A build removes .js files that have no source.
    outExtension: { '.js': '.mjs' },
    splitting: true,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    plugins: [{ name: 'keep-url', setup: (bundler) => bundler.onLoad({ filter: /\.js$/ }, keepUrl) }],
  });
  return new URL('./bundle/main.mjs', entry).href;
}
