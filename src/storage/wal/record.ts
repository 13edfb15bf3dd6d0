import { type Crc32, LIMITS } from '../../base/index.js';
import { HEADER_BYTES } from './segment-header.js';

/**
 * Types of the records in a segment. A record is 8-byte aligned and little-endian:
 *
 * ```
 *   u32 crc · u32 body bytes · u32 chain · u8 type · 3 bytes F7 1A 00 · u32 synced · u32 mark · body · zeros
 * ```
 *
 * - `crc` covers everything after it, with the padding. Its start value is the segment's incarnation.
 * - `mark` is the record's offset XOR the segment's incarnation. Files are reused for new segments, so old records
 *   may follow the new ones, and users may store copies of records. The mark identifies both without computing a
 *   checksum.
 * - `chain` is the crc of the record before, or of the header for the first record. After a torn tail was truncated, a
 *   record that had followed it does not fit into the chain.
 * - `synced` says that everything before this offset was durable when the record was written. It distinguishes damage
 *   from an unfinished write: an invalid record is damaged if a valid one after it shows that its offset was durable.
 */
export const RECORD = {
  /** Consecutive log entries. The first one follows the last entry of the log. */
  entries: 1,
  /** Term, vote and commit index. */
  hardState: 2,
  /** A snapshot has replaced all entries so far. The next entry is the one after it. */
  snapshot: 3,
  /** All entries from an index on are removed. */
  truncate: 4,
  /** An empty record. Its `synced` says that everything before it is durable. It is written when the log is idle or closed. */
  seal: 5,
} as const;

export type RecordType = (typeof RECORD)[keyof typeof RECORD];

export const RECORD_HEAD_BYTES = 24;

/** Size of a record with a body of this size, including padding. */
export function recordBytes(bodyBytes: number): number {
  return (RECORD_HEAD_BYTES + bodyBytes + 7) & ~7;
}

/**
 * Writes the header and the padding of a record at `at`. The caller has written the body at `at + RECORD_HEAD_BYTES`.
 * Returns the crc.
 */
export function sealRecord(bytes: Buffer, at: number, record: RecordFields, crc32: Crc32): number {
  const end = at + recordBytes(record.bodyBytes);
  bytes.fill(0, at + RECORD_HEAD_BYTES + record.bodyBytes, end);
  bytes.writeUInt32LE(record.bodyBytes, at + 4);
  bytes.writeUInt32LE(record.chain, at + 8);
  bytes.writeUInt32LE(record.type | (MAGIC << 8), at + 12);
  bytes.writeUInt32LE(record.synced, at + 16);
  bytes.writeUInt32LE((record.offset ^ record.incarnation) >>> 0, at + 20);
  const crc = crc32(bytes.subarray(at + 4, end), record.incarnation);
  bytes.writeUInt32LE(crc, at);
  return crc;
}

export interface RecordFields {
  readonly type: RecordType;
  readonly bodyBytes: number;
  readonly chain: number;
  readonly synced: number;
  /** Offset of the record in its segment. */
  readonly offset: number;
  readonly incarnation: number;
}

/** A record with a correct checksum. The caller has to compare `chain` with the record before. */
export interface ReadRecord {
  readonly type: number;
  readonly bodyStart: number;
  readonly bodyEnd: number;
  readonly end: number;
  readonly crc: number;
  readonly chain: number;
  readonly synced: number;
}

/** Whether a record of this incarnation begins at `at`, complete or not. `at` must leave space for a header. */
export function isRecordHead(segment: DataView, at: number, incarnation: number): boolean {
  if (segment.getUint32(at + 12, true) >>> 8 !== MAGIC) return false;
  return (segment.getUint32(at + 20, true) ^ incarnation) >>> 0 === at;
}

/**
 * The field `chain` of what may be a record at `at`. `undefined` when the segment has no space for one there, or only
 * zeros.
 */
export function chainAt(segment: Buffer, at: number): number | undefined {
  return at + RECORD_HEAD_BYTES > segment.length ? undefined : segment.readUInt32LE(at + 8) || undefined;
}

/** The field `synced` of the record at `at`. */
export function syncedOf(segment: Buffer, at: number): number {
  return segment.readUInt32LE(at + 16);
}

/** Reads the record at `at`. Returns `undefined` when there is no valid one. */
export function readRecord(segment: Buffer, at: number, incarnation: number, crc32: Crc32): ReadRecord | undefined {
  if (at + RECORD_HEAD_BYTES > segment.length) return undefined;
  const mark = segment.readUInt32LE(at + 12);
  if (mark >>> 8 !== MAGIC || (segment.readUInt32LE(at + 20) ^ incarnation) >>> 0 !== at) return undefined;
  const bodyBytes = segment.readUInt32LE(at + 4);
  if (bodyBytes > LIMITS.walRecordBytesMax) return undefined;
  const end = at + recordBytes(bodyBytes);
  const synced = segment.readUInt32LE(at + 16);
  if (end > segment.length || synced > at || synced < HEADER_BYTES) return undefined;
  const crc = segment.readUInt32LE(at);
  if (crc !== crc32(segment.subarray(at + 4, end), incarnation)) return undefined;
  const bodyStart = at + RECORD_HEAD_BYTES;
  const chain = segment.readUInt32LE(at + 8);
  return { type: mark & 0xff, bodyStart, bodyEnd: bodyStart + bodyBytes, end, crc, chain, synced };
}

const MAGIC = 0x00_1a_f7;
