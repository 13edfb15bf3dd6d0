import { type Crc32, FlotillaError, unsupportedFormat } from '../../../base/index.js';
import type { LogIndex, SnapshotMeta, Term } from '../../../raft/index.js';

/**
 * Encodes the header of a snapshot file. The whole file, little-endian:
 *
 * ```
 *   head    "FLTLSNP" · u8 version · u32 group · u32 configuration bytes · f64 index · f64 term · configuration ·
 *           u32 crc of the head
 *   frames  u32 payload bytes · u32 crc of the payload · payload     65,536 payload bytes each, fewer in the last one
 *   foot    u32 FFFFFFFF · u32 crc of all payload · f64 payload bytes · u32 crc of the 16 bytes before
 * ```
 *
 * Because all frames but the last have the same size, any offset of the payload can be found without an index. The
 * footer shows that the file is complete.
 */
export function encodeHead(group: number, meta: SnapshotMeta, crc32: Crc32): Buffer {
  const head = Buffer.alloc(HEAD_BYTES + meta.config.length + 4);
  head.write(MAGIC, 0, 'latin1');
  head.writeUInt8(VERSION, 7);
  head.writeUInt32LE(group, 8);
  head.writeUInt32LE(meta.config.length, 12);
  head.writeDoubleLE(meta.index, 16);
  head.writeDoubleLE(meta.term, 24);
  head.set(meta.config, HEAD_BYTES);
  head.writeUInt32LE(crc32(head.subarray(0, -4)), head.length - 4);
  return head;
}

/** Size of the header that begins with these {@link HEAD_BYTES}, or 0 when they do not belong to a snapshot. */
export function headBytes(start: Buffer): number {
  if (start.length < HEAD_BYTES || start.toString('latin1', 0, 7) !== MAGIC) return 0;
  const configBytes = start.readUInt32LE(12);
  return configBytes > CONFIG_BYTES_MAX ? 0 : HEAD_BYTES + configBytes + 4;
}

/** @throws FlotillaError `SNAPSHOT_CORRUPT`, `DATA_DIR_FOREIGN`, `FORMAT_UNSUPPORTED` */
export function decodeHead(head: Buffer, group: number, file: string, crc32: Crc32): SnapshotMeta {
  const isWhole = head.length > HEAD_BYTES && headBytes(head) === head.length;
  if (!isWhole || crc32(head.subarray(0, -4)) !== head.readUInt32LE(head.length - 4)) {
    throw damaged(file, 'its header is corrupt');
  }
  if (head.readUInt8(7) !== VERSION) throw unsupportedFormat(file, head.readUInt8(7), VERSION);
  if (head.readUInt32LE(8) !== group) {
    throw new FlotillaError('DATA_DIR_FOREIGN', `${file} belongs to group ${head.readUInt32LE(8)}, not ${group}`);
  }
  return {
    index: head.readDoubleLE(16) as LogIndex,
    term: head.readDoubleLE(24) as Term,
    config: Buffer.from(head.subarray(HEAD_BYTES, -4)),
  };
}

/** Writes the header of a frame at `at`. Its payload follows in `block`. */
export function writeFrameHead(block: Buffer, at: number, payloadBytes: number, checksum: number): void {
  block.writeUInt32LE(payloadBytes, at);
  block.writeUInt32LE(checksum, at + 4);
}

/** A frame with a correct checksum. */
export interface SnapshotFrame {
  /** A view of the block. */
  readonly payload: Buffer;
  /** CRC-32 of the payload. */
  readonly checksum: number;
}

/** Reads the frame at `at` in a block. Returns `undefined` when it is incomplete or its checksum is wrong. */
export function decodeFrame(block: Buffer, at: number, crc32: Crc32): SnapshotFrame | undefined {
  const start = at + FRAME_HEAD_BYTES;
  if (block.length < start) return undefined;
  const size = block.readUInt32LE(at);
  if (size === 0 || size > FRAME_BYTES || start + size > block.length) return undefined;
  const payload = block.subarray(start, start + size);
  const checksum = crc32(payload);
  return checksum === block.readUInt32LE(at + 4) ? { payload, checksum } : undefined;
}

/** Size and checksum of a snapshot's payload. */
export interface SnapshotFoot {
  readonly sizeBytes: number;
  readonly checksum: number;
}

export function encodeFoot(foot: SnapshotFoot, crc32: Crc32): Buffer {
  const bytes = Buffer.alloc(FOOT_BYTES);
  bytes.writeUInt32LE(FOOT_MARK, 0);
  bytes.writeUInt32LE(foot.checksum, 4);
  bytes.writeDoubleLE(foot.sizeBytes, 8);
  bytes.writeUInt32LE(crc32(bytes.subarray(0, 16)), 16);
  return bytes;
}

export function decodeFoot(bytes: Buffer, crc32: Crc32): SnapshotFoot | undefined {
  if (bytes.length !== FOOT_BYTES || bytes.readUInt32LE(0) !== FOOT_MARK) return undefined;
  if (crc32(bytes.subarray(0, 16)) !== bytes.readUInt32LE(16)) return undefined;
  return { sizeBytes: bytes.readDoubleLE(8), checksum: bytes.readUInt32LE(4) };
}

/** Position in the file of the frame with the payload byte `offset`. `headSize` is the size of the file's header. */
export function frameStart(headSize: number, offset: number): number {
  return headSize + Math.floor(offset / FRAME_BYTES) * FRAME_STRIDE;
}

/** The file name of a snapshot, with its index and term. Names sort by index. */
export function snapshotName({ index, term }: Pick<SnapshotMeta, 'index' | 'term'>, ending: string): string {
  return `${String(index).padStart(16, '0')}-${term}.${ending}`;
}

/** The index and term in a file name, or `undefined` when it is not the name of a snapshot with this ending. */
export function parseSnapshotName(name: string, ending: string): { index: LogIndex; term: Term } | undefined {
  const match = /^(\d{16})-(\d{1,16})\.([a-z]+)$/.exec(name);
  if (match === null || match[3] !== ending) return undefined;
  return { index: Number(match[1]) as LogIndex, term: Number(match[2]) as Term };
}

export function damaged(file: string, what: string): FlotillaError {
  return new FlotillaError('SNAPSHOT_CORRUPT', `snapshot ${file}: ${what}; an older one is used if there is one`);
}

export const FRAME_BYTES = 64 * 1024;
export const FRAME_HEAD_BYTES = 8;
/** Distance from one frame to the next. */
export const FRAME_STRIDE = FRAME_HEAD_BYTES + FRAME_BYTES;
/**
 * Size of one write or read of a snapshot file, in whole frames. A larger value means fewer calls, but more memory, and
 * longer runs of encoding without yielding to the event loop.
 */
export const BLOCK_BYTES = 8 * FRAME_STRIDE;
export const HEAD_BYTES = 32;
export const FOOT_BYTES = 20;
const CONFIG_BYTES_MAX = 16 * 1024 * 1024;
const FOOT_MARK = 0xffff_ffff;
const MAGIC = 'FLTLSNP';
const VERSION = 1;
