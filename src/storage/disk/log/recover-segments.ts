import { type Clock, type Logger, WorkSlices } from '../../../base/index.js';
import { systemCrc32 } from '../../../system/index.js';
import { LogRecovery, type RecoveredLog } from '../../wal/recovery.js';
import { type DiskFile, type FileSystem, toPromise, withFile } from '../files/file-system.js';

/** Where a log is, and what reading it needs. */
export interface LogSource {
  /** The directory of the log. It must not contain anything else. */
  readonly files: FileSystem;
  /** The Raft group. A log of another group is rejected with `DATA_DIR_FOREIGN`. */
  readonly group: number;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Reads the segments of a log, oldest first. The event loop can do other work meanwhile: a group may be added to a
 * running director.
 *
 * @throws FlotillaError `LOG_CORRUPT`, `DATA_DIR_FOREIGN`
 */
export async function readSegments(
  segments: readonly { readonly name: string; readonly sequence: number }[],
  { files, group, clock, logger }: LogSource,
): Promise<RecoveredLog> {
  const recovery = new LogRecovery(group, systemCrc32);
  let done = 0;
  const slices = new WorkSlices(clock, () =>
    logger.info({ group, path: files.path }, `reading the log: ${done} of ${segments.length} files`),
  );
  let buffer: Buffer = Buffer.alloc(0);
  for (const { name, sequence } of segments) {
    buffer = await readInto(buffer, files, name);
    for (const _ of recovery.addInSteps(`${files.path}/${name}`, sequence, buffer)) {
      if (slices.isOver) await slices.next();
    }
    done += 1;
  }
  return recovery.finish();
}

/** Reads a file into `buffer` if it has the same size. Allocating 64 MiB blocks the event loop for 20 to 50 ms. */
async function readInto(buffer: Buffer, files: FileSystem, name: string): Promise<Buffer> {
  return await withFile(files.openToRead(name), async (file) => {
    const sizeBytes = await file.sizeBytes();
    const into = buffer.length === sizeBytes ? buffer : Buffer.allocUnsafeSlow(sizeBytes);
    return into.subarray(0, await file.readInto(into, 0));
  });
}

/**
 * Opens the last segment of a log for writing. Performs the two repairs that {@link RecoveredLog} describes, and makes
 * all that was read durable.
 */
export async function reopenSegment(
  name: string,
  { tornTail, unconfirmed }: RecoveredLog,
  { files, logger }: LogSource,
): Promise<DiskFile> {
  const file = await files.open(name);
  try {
    if (tornTail !== undefined) {
      logger.warn({ file: name, ...tornTail }, 'truncated an unfinished write at the end of the log');
      await truncateTornTail(file, tornTail);
    }
    if (unconfirmed !== undefined) {
      await toPromise((done) => file.writeDurably(unconfirmed.bytes, unconfirmed.from, done));
    }
    await toPromise((done) => file.sync(done));
    await files.syncDirectory(); // the previous process may have exited before the name was durable
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

/**
 * Truncates an unfinished write at the end of a log: overwrites the bytes from `from` to `to` with zeros, durably.
 * `LogRecovery` finds out where such a write begins, and {@link RecoveredLog.tornTail} says why it must be removed.
 */
export function truncateTornTail(
  file: DiskFile,
  { from, to }: { readonly from: number; readonly to: number },
): Promise<void> {
  return toPromise((done) => file.writeDurably(Buffer.alloc(to - from), from, done));
}
