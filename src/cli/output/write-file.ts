import { randomBytes } from 'node:crypto';
import { rename, rm, writeFile } from 'node:fs/promises';
import { FlotillaError } from '../../base/index.js';
import { syncNameOf } from '../../system/index.js';
import { systemCode } from '../failure.js';

/**
 * Writes a file, by default one that only its owner can read. After a failure or crash the file has either its old content or all of
 * the new one.
 *
 * @throws FlotillaError `FILE_UNUSABLE`
 */
export async function writeAtomically(file: string, content: Uint8Array, mode = 0o600): Promise<void> {
  const temporary = `${file}.${randomBytes(4).toString('hex')}.tmp`;
  try {
    await writeFile(temporary, content, { mode, flush: true, flag: 'wx' });
    await rename(temporary, file);
    await syncNameOf(file);
  } catch (error) {
    await rm(temporary, { force: true });
    throw new FlotillaError('FILE_UNUSABLE', `${file} cannot be written (${systemCode(error)}); choose another file`);
  }
}
