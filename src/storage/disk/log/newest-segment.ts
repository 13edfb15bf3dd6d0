import { LogDamage } from '../../wal/log-damage.js';
import { segmentName } from '../../wal/segment-header.js';
import type { LogWriter, WriterSegment } from '../../wal/writer.js';
import { isDiskFull } from '../errors.js';
import type { FileSystem } from '../files/file-system.js';

/**
 * Records the newest segment of a log, in the name of an empty file. Each other segment is described by the header of the
 * next one. Without this marker, a log whose end was deleted would look complete.
 *
 * Call it once the segment's name is durable. The marker may then lag behind, but is never ahead, so it needs no fsync.
 *
 * @returns whether the marker was missing or outdated
 */
export async function markNewestSegment(files: FileSystem, { sequence, segmentBytes }: LogWriter): Promise<boolean> {
  const name = `newest-${sequence}-${segmentBytes}`;
  const previous = (await files.list()).find((each) => MARKER.test(each));
  try {
    if (previous === undefined) await (await files.create(name)).close();
    else if (previous !== name) await files.rename(previous, name);
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
  return previous !== name;
}

/** @throws LogDamage when the log ends before a marker among `names`, the files in `path`. Copying twice leaves two markers. */
export function checkNewestSegment(path: string, names: readonly string[], last: WriterSegment | undefined): void {
  for (const name of names) {
    const [, sequence = 0, sizeBytes = 0] = MARKER.exec(name)?.map(Number) ?? [];
    const file = `${path}/${segmentName(sequence)}`;
    if ((last?.header.sequence ?? 0) < sequence) throw new LogDamage(file, 0, 'the newest segment is missing');
    if (last?.header.sequence === sequence && last.sizeBytes < sizeBytes) {
      throw new LogDamage(file, last.sizeBytes, `the file ends here, but had ${sizeBytes} bytes`);
    }
  }
}

const MARKER = /^newest-(\d+)-(\d+)$/;
