import type { RecoveredLog } from '../../wal/recovery.js';
import { type DiskFile, toPromise } from '../files/file-system.js';
import { cutTornTail } from './cut-torn-tail.js';
import type { DiskLogStoreOptions } from './options.js';

/**
 * Opens the last segment of a log for writing. Carries out the two repairs that {@link RecoveredLog} describes, and makes all
 * that was read durable.
 */
export async function reopenSegment(
  name: string,
  { tornTail, unconfirmed }: RecoveredLog,
  { files, logger }: Pick<DiskLogStoreOptions, 'files' | 'logger'>,
): Promise<DiskFile> {
  const file = await files.open(name);
  try {
    if (tornTail !== undefined) {
      logger.warn({ file: name, ...tornTail }, 'cut an unfinished write off the end of the log');
      await cutTornTail(file, tornTail);
    }
    if (unconfirmed !== undefined) {
      await toPromise((done) => file.writeDurably(unconfirmed.bytes, unconfirmed.from, done));
    }
    await toPromise((done) => file.sync(done));
    await files.syncDirectory(); // the earlier process may have ended before the name was durable
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}
