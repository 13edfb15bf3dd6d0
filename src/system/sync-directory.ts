import { closeSync, fdatasync, fsync, fsyncSync, openSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';

/**
 * Makes the name of a file that was created or renamed survive a power failure, by an fsync of its directory.
 *
 * @param created the first directory on the path that may be new, if any. The names of new directories need an fsync too.
 */
export async function syncNameOf(file: string, created?: string): Promise<void> {
  for (const path of directoriesOf(file, created)) {
    const directory = await open(path, 'r').catch(ignoreUnsupported);
    if (directory === undefined) continue;
    await syncFile(directory)
      .catch(ignoreUnsupported)
      .finally(() => directory.close());
  }
}

/** The blocking form of {@link syncNameOf}. */
export function syncNameOfSync(file: string, created?: string): void {
  for (const path of directoriesOf(file, created)) {
    let directory: number | undefined;
    try {
      directory = openSync(path, 'r');
      fsyncSync(directory);
    } catch (error) {
      ignoreUnsupported(error);
    } finally {
      if (directory !== undefined) closeSync(directory);
    }
  }
}

/** Use this instead of `file.sync()`. Yarn's Plug'n'Play replaces file handles with its own, which do not implement that method. */
export function syncFile(file: FileHandle): Promise<void> {
  return promisify(fsync)(file.fd);
}

/** Use this instead of `file.datasync()`, for the same reason as {@link syncFile}. */
export function syncFileData(file: FileHandle): Promise<void> {
  return promisify(fdatasync)(file.fd);
}

function directoriesOf(file: string, created = file): string[] {
  // Windows has no fsync for directories; NTFS journals their changes.
  if (process.platform === 'win32') return [];
  const last = dirname(resolve(created));
  const paths: string[] = [];
  for (let path = dirname(resolve(file)); ; path = dirname(path)) {
    paths.push(path);
    if (path.length <= last.length) return paths;
  }
}

/** A directory may be unreadable, and some file systems are read-only or have no such fsync. The file is complete anyway. */
function ignoreUnsupported(error: unknown): undefined {
  if (!UNSUPPORTED.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
}

const UNSUPPORTED = ['EACCES', 'EPERM', 'ERR_ACCESS_DENIED', 'EROFS', 'EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF'];
