import type { Crc32 } from '../../base/index.js';
import type { LogIndex, Term } from '../../raft/index.js';

/** The first {@link HEADER_BYTES} bytes of a segment. They are written once, before the file gets its final name. */
export interface SegmentHeader {
  readonly group: number;
  /** Number of the segment in its log, from 1. */
  readonly sequence: number;
  /** Index after the last entry of the log when the segment was started. */
  readonly firstIndex: LogIndex;
  /** Term of that last entry. */
  readonly previousTerm: Term;
  /** End of the records in the previous segment; 0 for the first segment. */
  readonly previousEnd: number;
  /** Checksum of the last record in the previous segment; 0 for the first segment. */
  readonly previousChain: number;
  /**
   * A 32-bit number that differs for each segment of a log. It is part of the mark and the checksum of every record, so
   * that records of an earlier segment in the same file are not mistaken for new ones.
   */
  readonly incarnation: number;
}

/**
 * ```
 *   "FLTLWAL" · u8 version · u32 group · u32 incarnation · f64 sequence · f64 first index · f64 previous term ·
 *   f64 previous end · u32 previous chain · u32 0 · u32 crc of the 60 bytes before        (little-endian)
 * ```
 */
export function encodeSegmentHeader(header: SegmentHeader, crc32: Crc32): Buffer {
  const bytes = Buffer.alloc(HEADER_BYTES);
  bytes.write(MAGIC, 0, 'latin1');
  bytes.writeUInt8(SEGMENT_VERSION, 7);
  bytes.writeUInt32LE(header.group, 8);
  bytes.writeUInt32LE(header.incarnation, 12);
  bytes.writeDoubleLE(header.sequence, 16);
  bytes.writeDoubleLE(header.firstIndex, 24);
  bytes.writeDoubleLE(header.previousTerm, 32);
  bytes.writeDoubleLE(header.previousEnd, 40);
  bytes.writeUInt32LE(header.previousChain, 48);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, CRC_AT)), CRC_AT);
  return bytes;
}

/** Returns the header, or the reason why the bytes are not a valid header. */
export function decodeSegmentHeader(bytes: Buffer, crc32: Crc32): SegmentHeader | HeaderFault {
  if (bytes.length < HEADER_BYTES || bytes.toString('latin1', 0, 7) !== MAGIC) return 'notASegment';
  if (bytes.readUInt32LE(CRC_AT) !== crc32(bytes.subarray(0, CRC_AT))) return 'damaged';
  if (bytes.readUInt8(7) !== SEGMENT_VERSION) return 'otherVersion';
  return {
    group: bytes.readUInt32LE(8),
    incarnation: bytes.readUInt32LE(12),
    sequence: bytes.readDoubleLE(16),
    firstIndex: bytes.readDoubleLE(24) as LogIndex,
    previousTerm: bytes.readDoubleLE(32) as Term,
    previousEnd: bytes.readDoubleLE(40),
    previousChain: bytes.readUInt32LE(48),
  };
}

export type HeaderFault = 'notASegment' | 'damaged' | 'otherVersion';

/** The `chain` of a segment's first record: the checksum of the header. */
export function firstChain(header: SegmentHeader, crc32: Crc32): number {
  return encodeSegmentHeader(header, crc32).readUInt32LE(CRC_AT);
}

/** The file name of a segment, such as `0000000000000007.wal`. Names sort in the order of the sequence. */
export function segmentName(sequence: number): string {
  return `${String(sequence).padStart(16, '0')}.wal`;
}

/** The sequence in a segment's file name, or `undefined` for any other name. */
export function segmentSequence(name: string): number | undefined {
  return /^\d{16}\.wal$/.test(name) ? Number(name.slice(0, 16)) : undefined;
}

export const HEADER_BYTES = 64;
const CRC_AT = 60;
const MAGIC = 'FLTLWAL';
/** In version 1, the mark of a record did not contain the incarnation. */
export const SEGMENT_VERSION = 2;
