import { existsSync, mkdirSync } from 'node:fs';
import nodeModule from 'node:module';
import { dirname, join } from 'node:path';
import { userCacheDirectory, whyUntrusted } from '../transport/quic/index.js';

/**
 * Lets Node.js cache the compiled code of the modules that are loaded from now on. Node.js runs that code, and its
 * default directory is below the shared `/tmp`, so the cache is kept where no other user can replace it.
 */
export function useCompileCache(command: string | undefined): void {
  const { NODE_COMPILE_CACHE, NODE_DISABLE_COMPILE_CACHE } = process.env;
  if (NODE_COMPILE_CACHE || NODE_DISABLE_COMPILE_CACHE) return;
  if (command !== undefined && SERVERS.includes(command)) return;
  try {
    const directory = join(userCacheDirectory(), 'compile-cache');
    if (whyUntrusted(nearestExisting(directory)) !== undefined) return;
    mkdirSync(dirname(directory), { recursive: true, mode: 0o755 });
    mkdirSync(directory, { recursive: true, mode: 0o700 });
    // In a sticky directory, another user may have created it since the first check.
    if (whyUntrusted(directory) === undefined) nodeModule.enableCompileCache(directory);
  } catch {
    // Service users often have no home directory, or a read-only one.
  }
}

function nearestExisting(path: string): string {
  const parent = dirname(path);
  return parent === path || existsSync(path) ? path : nearestExisting(parent);
}

/** They start rarely, and would add the modules of each deployed application to a cache that nothing prunes. */
const SERVERS = ['director', 'gateway', 'up', 'worker'];
