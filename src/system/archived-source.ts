import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/**
 * Yarn's Plug'n'Play keeps the package in a zip file, and preloads the hooks that read it. A thread or process that starts
 * without preloaded modules cannot open its entry point there, so it must be given the source. That file may import only
 * `node:` modules.
 *
 * @returns the source of `file` under Plug'n'Play, and otherwise `undefined`
 */
export function archivedSource(file: URL): string | undefined {
  if (process.versions.pnp === undefined) return undefined;
  try {
    return readFileSync(fileURLToPath(file), 'utf8');
  } catch {
    // A bundle may lack the file. Starting it by name reports that as in other installations.
    return undefined;
  }
}
