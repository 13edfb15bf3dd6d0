/** Packs a directory into one compressed file. Log files are mostly empty. */
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { restoreBackup } from '../../src/entries/admin.js';
import { temporaryDirectory } from '../support/certs.js';

export const CAPTURES = fileURLToPath(new URL('../../../test/compat/captures', import.meta.url));

export function packDirectory(dir: string): Buffer {
  const names = (readdirSync(dir, { recursive: true }) as string[]).sort();
  // `resumption.json` holds keys. `formats` has a sample without any.
  const files = names.filter((name) => statSync(join(dir, name)).isFile() && !/^(LOCK$|resumption\.json)/.test(name));
  const content = files.map((name) => [name, readFileSync(join(dir, name)).toString('base64')]);
  return brotliCompressSync(JSON.stringify(Object.fromEntries(content)));
}

/** Returns a new data directory, restored from the backup of a capture. */
export async function restoredCapture(capture: string): Promise<string> {
  const dir = temporaryDirectory();
  await restoreBackup(readFileSync(join(CAPTURES, capture, 'cluster.backup')), dir);
  return dir;
}

/** Returns a copy of the data directory of a capture. */
export function unpackedCapture(capture: string): string {
  const dir = temporaryDirectory();
  const packed = readFileSync(join(CAPTURES, capture, 'data-directory.br'));
  const files = JSON.parse(brotliDecompressSync(packed).toString()) as Record<string, string>;
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), Buffer.from(content, 'base64'));
  }
  return dir;
}
