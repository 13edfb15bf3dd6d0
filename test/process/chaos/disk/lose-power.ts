import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Prng } from '../../../../src/base/index.js';
import { directoryOf, imageOf, type Names, namesIn } from './durable-image.js';

/**
 * Reduces a data directory to what a power failure would leave: everything that was synced, and a random part of the
 * rest. The process that used it through a `TestDisk` must have exited.
 *
 * @param random without it, nothing survives that was not synced
 */
export function losePower(dataDir: string, random?: Prng): void {
  const image = imageOf(dataDir);
  const left = `${dataDir}.left`;
  for (const file of readdirSync(join(image, 'names'))) {
    const directory = directoryOf(file);
    const synced = JSON.parse(readFileSync(join(image, 'names', file), 'utf8')) as Names;
    const names = random === undefined || random.chance(0.5) ? synced : namesIn(join(dataDir, directory));
    mkdirSync(join(left, directory), { recursive: true });
    for (const [name, inode] of Object.entries(names)) {
      if (existsSync(join(image, 'pins', inode))) {
        writeFileSync(join(left, directory, name), contentLeft(image, inode, random), { mode: 0o600 });
      }
    }
  }
  rmSync(dataDir, { recursive: true, force: true });
  mkdirSync(dirname(dataDir), { recursive: true });
  renameSync(left, dataDir);
  rmSync(image, { recursive: true, force: true });
}

/** The kernel may have written any of the pages that were not synced. */
function contentLeft(image: string, inode: string, random: Prng | undefined): Buffer {
  const synced = readFileSync(join(image, 'bytes', inode));
  if (random === undefined || random.chance(0.5)) return synced;
  const written = readFileSync(join(image, 'pins', inode));
  const left = Buffer.alloc(random.chance(0.5) ? synced.length : written.length);
  for (let at = 0; at < left.length; at += PAGE_BYTES) {
    const source = random.chance(0.5) ? synced : written;
    source.subarray(at, at + PAGE_BYTES).copy(left, at);
  }
  return left;
}

const PAGE_BYTES = 4_096;
