import type { Clock, Logger } from '../../../base/index.js';
import { systemCrc32 } from '../../../system/index.js';
import { LogDamage } from '../../wal/log-damage.js';
import { decodeSegmentHeader, HEADER_BYTES, segmentName } from '../../wal/segment-header.js';
import { type DiskFile, type FileSystem, toPromise } from '../files/file-system.js';
import type { SegmentPlace } from '../log/chunk-file.js';
import { readSegments } from '../log/read-segments.js';
import { segmentsAmong } from '../log/spare-segment.js';
import { decodeWrites, type JournaledWrite } from './journal-codec.js';

export interface ReplayOptions {
  /** The directory of the journal. */
  readonly files: FileSystem;
  /** Opens the directory with the log of a group. */
  readonly logOf: (group: number) => Promise<FileSystem>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Adds to the logs what only the journal has, because the last process did not end properly, and empties the journal. Call this
 * before any log is opened. It can be repeated after a crash: it writes the same bytes to the same places.
 *
 * @returns whether the journal ended in an invalid write, see `StoredLog.mayLackEntries`
 * @throws FlotillaError `LOG_CORRUPT` when the journal is damaged, `FORMAT_UNSUPPORTED`
 */
export async function replayJournal({ files, logOf, clock, logger }: ReplayOptions): Promise<boolean> {
  const segments = segmentsAmong(await files.list());
  if (segments.length === 0) return false;
  const { stored, tornTail } = await readSegments(segments, { files, group: JOURNAL_GROUP, clock, logger });
  const bySegment = new Map<string, JournaledWrite[]>();
  for (const { index, data } of stored.entries) {
    const writes = decodeWrites(Buffer.from(data.buffer, data.byteOffset, data.length));
    if (writes === undefined) throw new LogDamage(files.path, 0, `entry ${index} of the journal cannot be read`);
    for (const write of writes) {
      const { group, sequence, incarnation } = write.place;
      const key = `${group} ${sequence} ${incarnation}`;
      const others = bySegment.get(key);
      if (others === undefined) bySegment.set(key, [write]);
      else others.push(write);
    }
  }
  for (const writes of bySegment.values()) await complete(await logOf(groupOf(writes)), writes);
  if (bySegment.size > 0) logger.info({ path: files.path, segments: bySegment.size }, 'completed the logs of groups');
  await clearJournal(files);
  return tornTail !== undefined;
}

/** Removes all records, the oldest first, so that a crash leaves no gap. */
export async function clearJournal(files: FileSystem): Promise<void> {
  for (const { name } of segmentsAmong(await files.list())) await files.remove(name);
  await files.syncDirectory();
}

/** Writes records to the file of their segment, unless it has been removed or used again since. */
async function complete(log: FileSystem, writes: readonly JournaledWrite[]): Promise<void> {
  const [{ place }] = writes as readonly [JournaledWrite];
  const name = segmentName(place.sequence);
  if (!(await log.list()).includes(name)) return;
  const file = await log.open(name);
  try {
    if (!(await isSame(file, place))) return;
    for (const { position, bytes } of joined(writes)) {
      await toPromise((done) => file.writeDurably(bytes, position, done));
    }
  } finally {
    await file.close();
  }
}

async function isSame(file: DiskFile, { group, sequence, incarnation }: SegmentPlace): Promise<boolean> {
  const header = decodeSegmentHeader(await file.read(0, HEADER_BYTES), systemCrc32);
  if (typeof header === 'string') return false; // the log itself reports this
  return header.group === group && header.sequence === sequence && header.incarnation === incarnation;
}

/** Joins writes that follow each other, so that there are fewer. */
function joined(writes: readonly JournaledWrite[]): readonly { readonly position: number; readonly bytes: Buffer }[] {
  const runs: { position: number; end: number; parts: Buffer[] }[] = [];
  for (const { position, bytes } of writes) {
    const last = runs.at(-1);
    if (last?.end === position) {
      last.parts.push(bytes);
      last.end += bytes.length;
    } else runs.push({ position, end: position + bytes.length, parts: [bytes] });
  }
  return runs.map(({ position, parts }) => ({ position, bytes: Buffer.concat(parts) }));
}

function groupOf([first]: readonly JournaledWrite[]): number {
  return first?.place.group ?? 0;
}

/** The journal has the format of a log. This is its group, which no Raft group can have. */
export const JOURNAL_GROUP = 0xffff_ffff;
