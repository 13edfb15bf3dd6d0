import { copyFileSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Copies `examples/embeddings` to a folder, and links it to this checkout's package and the dependencies from `.ci/tool`. */
export function installEmbeddings(folder: string): void {
  const modules = process.env.EMBEDDINGS_MODULES;
  if (modules === undefined) throw new Error('EMBEDDINGS_MODULES is not set: export $(.ci/tool embeddings)');
  for (const file of ['package.json', 'service.js', 'handlers.js', 'main.js']) {
    copyFileSync(join(ROOT, 'examples/embeddings', file), join(folder, file));
  }
  for (const name of Object.keys(JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).dependencies)) {
    const link = join(folder, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(name === 'flotilla-rpc' ? ROOT : join(modules, name), link, 'junction');
  }
}

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url));
