import type { Clock, Logger } from '../../base/index.js';
import { systemCrc32 } from '../../system/index.js';
import { LogDamage } from '../wal/log-damage.js';
import { decodeSegmentHeader, HEADER_BYTES, type SegmentHeader, segmentName } from '../wal/segment-header.js';
import { type DiskFile, type FileSystem, toPromise, withFile } from './files/file-system.js';
import { readSegments } from './log/recover-segments.js';
import { segmentsAmong, sparesAmong } from './log/spare-segment.js';

export interface ReplayOptions {
  /** The directory of the journal. */
  readonly files: FileSystem;
  /** Opens the directory with the log of a group. */
  readonly logOf: (group: number) => Promise<FileSystem>;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Adds to the logs what only the journal has, and empties the journal. Call this before any log is opened. It is safe
 * to run again after a crash: it writes the same bytes to the same offsets.
 *
 * A journal belongs to `node.json` version 2, and is only ever read. It has the format of a log, and its
 * entries hold acknowledged writes of several groups that may be missing from their segments after a crash.
 *
 * @returns whether the journal ended in an invalid write, see `StoredLog.mayLackEntries`
 * @throws FlotillaError `LOG_CORRUPT` when the journal is damaged, `FORMAT_UNSUPPORTED`
 */
export async function replayJournal({ files, logOf, clock, logger }: ReplayOptions): Promise<boolean> {
  const segments = segmentsAmong(await files.list());
  const { stored, tornTail } = await readSegments(segments, { files, group: JOURNAL_GROUP, clock, logger });
  const bySegment = new Map<string, JournaledWrite[]>();
  for (const { index, data } of stored.entries) {
    const writes = decodeWrites(Buffer.from(data.buffer, data.byteOffset, data.length));
    if (writes === undefined) throw new LogDamage(files.path, 0, `entry ${index} of the journal cannot be read`);
    for (const write of writes) {
      const { group, sequence, incarnation } = write.segmentId;
      const key = `${group} ${sequence} ${incarnation}`;
      bySegment.getOrInsert(key, []).push(write);
    }
  }
  for (const writes of bySegment.values()) await applyJournaledWrites(logOf, writes);
  if (bySegment.size > 0)
    logger.info({ path: files.path, segments: bySegment.size }, 'replayed the journal into the group logs');
  await clearJournal(files);
  return tornTail !== undefined;
}

/** Removes the segments, the oldest first, so that a crash leaves no gap, and then the files that were kept for reuse. */
async function clearJournal(files: FileSystem): Promise<void> {
  const names = await files.list();
  for (const { name } of segmentsAmong(names)) await files.remove(name);
  for (const name of sparesAmong(names)) await files.remove(name);
  await files.syncDirectory();
}

/** Writes records to the file of their segment, unless it has been removed or reused since. */
async function applyJournaledWrites(logOf: ReplayOptions['logOf'], writes: readonly JournaledWrite[]): Promise<void> {
  const [{ segmentId }] = writes as readonly [JournaledWrite];
  const log = await logOf(segmentId.group);
  const name = segmentName(segmentId.sequence);
  if (!(await log.list()).includes(name)) return;
  await withFile(log.open(name), async (file) => {
    if (!(await isSame(file, segmentId))) return;
    for (const { position, bytes } of coalesce(writes)) {
      await toPromise((done) => file.writeDurably(bytes, position, done));
    }
  });
}

async function isSame(file: DiskFile, { group, sequence, incarnation }: JournaledWrite['segmentId']): Promise<boolean> {
  const header = decodeSegmentHeader(await file.read(0, HEADER_BYTES), systemCrc32);
  if (typeof header === 'string') return false; // the log itself reports this
  return header.group === group && header.sequence === sequence && header.incarnation === incarnation;
}

/** Coalesces adjacent writes. */
function coalesce(writes: readonly JournaledWrite[]): readonly { readonly position: number; readonly bytes: Buffer }[] {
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

/** Bytes that belong in the file of a segment. */
export interface JournaledWrite {
  readonly segmentId: Pick<SegmentHeader, 'group' | 'sequence' | 'incarnation'>;
  readonly position: number;
  readonly bytes: Buffer;
}

/**
 * Decodes an entry of the journal, or returns `undefined` when it is malformed. Each of its writes is, little-endian:
 *
 * ```
 *   u32 group · u32 incarnation · f64 sequence · u32 position · u32 length · bytes
 * ```
 */
export function decodeWrites(encoded: Buffer): JournaledWrite[] | undefined {
  const writes: JournaledWrite[] = [];
  let at = 0;
  while (at < encoded.length) {
    if (at + HEAD_BYTES > encoded.length) return undefined;
    const segmentId = {
      group: encoded.readUInt32LE(at),
      incarnation: encoded.readUInt32LE(at + 4),
      sequence: encoded.readDoubleLE(at + 8),
    };
    const position = encoded.readUInt32LE(at + 16);
    const start = at + HEAD_BYTES;
    at = start + encoded.readUInt32LE(at + 20);
    if (at > encoded.length || !Number.isSafeInteger(segmentId.sequence) || segmentId.sequence < 1) return undefined;
    writes.push({ segmentId, position, bytes: encoded.subarray(start, at) });
  }
  return writes;
}

/** The directory of the journal in a data directory. */
export const JOURNAL = 'journal';
/** The group in the headers of the journal's segments, which no Raft group can have. */
export const JOURNAL_GROUP = 0xffff_ffff;
const HEAD_BYTES = 24;
