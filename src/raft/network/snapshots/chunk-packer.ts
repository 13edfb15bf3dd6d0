import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { CRC_FRAME_BYTES, combineCrc32, RpcError } from '../../../base/index.js';
import type { SnapshotPart } from '../../snapshot-store.js';
import type { TransferChunk } from './frames.js';

/** Compresses chunks by Deflate (RFC 1951). The default uses other threads, so that heartbeats do not wait for it. */
export interface ChunkDeflate {
  deflate(plain: Uint8Array): Promise<Uint8Array> | Uint8Array;
  /** Throws or rejects when the bytes are damaged, or have more than `bytesMax` bytes after decompression. */
  inflate(packed: Uint8Array, bytesMax: number): Promise<Uint8Array> | Uint8Array;
}

const deflateRaw = promisify<zlib.InputType, zlib.ZlibOptions, Buffer>(zlib.deflateRaw);
const inflateRaw = promisify<zlib.InputType, zlib.ZlibOptions, Buffer>(zlib.inflateRaw);

export const threadedDeflate: ChunkDeflate = {
  deflate: (plain) => deflateRaw(plain, FAST),
  inflate: (packed, bytesMax) => inflateRaw(packed, { maxOutputLength: Math.max(1, bytesMax) }),
};

/** Builds the chunks of one transfer. Each has a checksum, and is compressed if that saves 20%. */
export class ChunkPacker {
  private readonly zip: ChunkDeflate;
  private readonly aboveBytes: number;
  /** The number of next chunks that are sent as they are, because an earlier one could hardly be compressed. */
  private skipping = 0;
  /** Doubles with each unsuccessful attempt, which takes as long as sending twenty chunks. */
  private nextSkip = SKIPPED_CHUNKS_MIN;

  constructor(zip: ChunkDeflate, aboveBytes: number) {
    this.zip = zip;
    this.aboveBytes = aboveBytes;
  }

  /** @param checksum the CRC-32 of `plain` */
  async pack(plain: Uint8Array, offset: number, checksum = zlib.crc32(plain)): Promise<TransferChunk> {
    const chunk = { checksum, plainBytes: plain.length, offset };
    if (plain.length < this.aboveBytes) return { ...chunk, isCompressed: false, bytes: plain };
    if (this.skipping > 0) {
      this.skipping -= 1;
      return { ...chunk, isCompressed: false, bytes: plain };
    }
    const packed = (await this.isCompressible(plain)) ? await this.zip.deflate(plain) : plain;
    if (packed.length <= plain.length * WORTHWHILE) {
      this.nextSkip = SKIPPED_CHUNKS_MIN;
      return { ...chunk, isCompressed: true, bytes: packed };
    }
    this.skipping = this.nextSkip;
    this.nextSkip = Math.min(2 * this.nextSkip, SKIPPED_CHUNKS_MAX);
    return { ...chunk, isCompressed: false, bytes: plain };
  }

  /**
   * After an unsuccessful attempt, a sample from the start of a large chunk must compress before the whole is tried.
   */
  private async isCompressible(plain: Uint8Array): Promise<boolean> {
    if (this.nextSkip === SKIPPED_CHUNKS_MIN || plain.length < 2 * SAMPLE_BYTES) return true;
    return (await this.zip.deflate(plain.subarray(0, SAMPLE_BYTES))).length <= SAMPLE_BYTES * WORTHWHILE;
  }
}

/**
 * The plain bytes of a chunk, and the CRC-32 of each 64 KiB of them.
 *
 * @throws RpcError `PEER_VIOLATION` when they are damaged; sending the chunk again may help
 */
export async function unpackChunk(
  zip: ChunkDeflate,
  chunk: TransferChunk,
): Promise<{ readonly plain: Uint8Array; readonly checksums: readonly number[] }> {
  const { plainBytes, bytes, offset } = chunk;
  let plain: Uint8Array | undefined = bytes;
  if (chunk.isCompressed && plainBytes <= CHUNK_BYTES_MAX) {
    try {
      plain = await zip.inflate(bytes, plainBytes);
    } catch {
      plain = undefined;
    }
  }
  if (plain?.length === plainBytes) {
    const { whole, checksums } = checksumsOf(plain);
    if (whole === chunk.checksum) return { plain, checksums };
  }
  throw RpcError.of('PEER_VIOLATION', `the chunk at ${offset} does not match its checksum`);
}

function checksumsOf(plain: Uint8Array): { readonly whole: number; readonly checksums: readonly number[] } {
  const checksums: number[] = [];
  let whole = 0;
  for (let at = 0; at < plain.length; at += CRC_FRAME_BYTES) {
    const frame = plain.subarray(at, at + CRC_FRAME_BYTES);
    if (frame.length < CRC_FRAME_BYTES) return { whole: zlib.crc32(frame, whole), checksums };
    const checksum = zlib.crc32(frame);
    checksums.push(checksum);
    whole = combineCrc32(whole, frame, checksum, zlib.crc32);
  }
  return { whole, checksums };
}

/**
 * Divides a snapshot into chunks of `chunkBytes`; only the last one may be shorter. All chunks are in the same buffer, so each is valid
 * until the next one is asked for. The checksum of a chunk is made from those of its parts, where the store knows them.
 */
export async function* inChunks(
  parts: AsyncIterable<SnapshotPart>,
  chunkBytes: number,
): AsyncGenerator<{ readonly bytes: Uint8Array; readonly checksum: number }, void, void> {
  const chunk = Buffer.allocUnsafe(chunkBytes);
  let filled = 0;
  let checksum = 0;
  for await (const part of parts) {
    for (let at = 0; at < part.bytes.length;) {
      const piece = part.bytes.subarray(at, at + chunkBytes - filled);
      const known = piece.length === part.bytes.length ? part.checksum : undefined;
      checksum = known === undefined ? zlib.crc32(piece, checksum) : combineCrc32(checksum, piece, known, zlib.crc32);
      chunk.set(piece, filled);
      filled += piece.length;
      at += piece.length;
      if (filled < chunkBytes) continue;
      yield { bytes: chunk, checksum };
      filled = 0;
      checksum = 0;
    }
  }
  if (filled > 0) yield { bytes: chunk.subarray(0, filled), checksum };
}

const FAST = { level: zlib.constants.Z_BEST_SPEED };
const WORTHWHILE = 0.8;
const SAMPLE_BYTES = 16 * 1024;
const SKIPPED_CHUNKS_MIN = 15;
const SKIPPED_CHUNKS_MAX = 240;
/** Maximum size of a chunk that is decompressed for a peer. Twice the largest value of `raft.snapshot.chunkBytes`. */
const CHUNK_BYTES_MAX = 2 * 1024 * 1024;
