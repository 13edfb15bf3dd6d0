import { type Clock, Prng, silentLogger } from '../../src/base/index.js';
import type { LogIndex, Term } from '../../src/raft/index.js';
import { toPromise } from '../../src/storage/disk/files/file-system.js';
import { DiskLogStore, type FileSystem } from '../../src/storage/disk/index.js';
import { segmentsAmong } from '../../src/storage/disk/log/spare-segment.js';
import { JOURNAL_GROUP, type JournaledWrite } from '../../src/storage/disk/replay-journal.js';
import { decodeSegmentHeader, HEADER_BYTES } from '../../src/storage/wal/segment-header.js';
import { scanSegment } from '../../src/storage/wal/segment-scan.js';
import { systemCrc32 } from '../../src/system/index.js';

/**
 * Writes a journal in the format of Flotilla 0.2.0, with one entry for each list of writes. Without `close` on the result, it
 * ends as after a crash.
 */
export async function writeJournal(
  files: FileSystem,
  clock: Clock,
  entries: readonly (readonly JournaledWrite[])[],
): Promise<DiskLogStore> {
  const random = new Prng('journal');
  const segmentBytes = 64 * 1024;
  const store = new DiskLogStore({ files, clock, random, logger: silentLogger, group: JOURNAL_GROUP, segmentBytes });
  await store.open();
  for (const [at, writes] of entries.entries()) {
    const data = encodeWrites(writes);
    const entry = { index: (at + 1) as LogIndex, term: 1 as Term, type: 'commands', data } as const;
    await store.append({ snapshot: undefined, entries: [entry], hardState: undefined });
  }
  // That format has no marker of the newest segment, and no headroom.
  for (const name of await files.list()) if (/^(newest-|headroom)/.test(name)) await files.remove(name);
  await files.syncDirectory();
  return store;
}

/**
 * Erases the records of a closed log's last segment, from offset `from` up to offset `to`, and returns the writes that restore
 * all records from `from` on. Each has at most `pieceBytes`.
 */
export async function takeRecords(
  log: FileSystem,
  { from = HEADER_BYTES, to = Number.POSITIVE_INFINITY, pieceBytes = Number.POSITIVE_INFINITY } = {},
): Promise<JournaledWrite[]> {
  const { name } = segmentsAmong(await log.list()).at(-1)!;
  const segment = Buffer.from(await log.read(name));
  const segmentId = decodeSegmentHeader(segment, systemCrc32);
  if (typeof segmentId === 'string') throw new Error(`${name}: ${segmentId}`);
  const { end } = scanSegment(segment, segmentId, systemCrc32, () => undefined);
  const file = await log.open(name);
  await toPromise((done) => file.writeDurably(Buffer.alloc(Math.max(0, Math.min(to, end) - from)), from, done));
  await file.close();
  const writes: JournaledWrite[] = [];
  for (let position = from; position < end; position += pieceBytes) {
    writes.push({ segmentId, position, bytes: segment.subarray(position, Math.min(end, position + pieceBytes)) });
  }
  return writes;
}

/** The inverse of `decodeWrites`. */
export function encodeWrites(writes: readonly JournaledWrite[]): Buffer {
  let size = 0;
  for (const { bytes } of writes) size += 24 + bytes.length;
  const encoded = Buffer.allocUnsafe(size);
  let at = 0;
  for (const { segmentId, position, bytes } of writes) {
    at = encoded.writeUInt32LE(segmentId.group, at);
    at = encoded.writeUInt32LE(segmentId.incarnation, at);
    at = encoded.writeDoubleLE(segmentId.sequence, at);
    at = encoded.writeUInt32LE(position, at);
    at = encoded.writeUInt32LE(bytes.length, at);
    at += bytes.copy(encoded, at);
  }
  return encoded;
}
