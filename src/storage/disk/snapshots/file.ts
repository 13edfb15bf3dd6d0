import { CRC_FRAME_BYTES, type Crc32, combineCrc32 } from '../../../base/index.js';
import type { SnapshotMeta, SnapshotPart } from '../../../raft/index.js';
import { type DiskFile, type ReadableFile, toPromise } from '../files/file-system.js';
import {
  BLOCK_BYTES,
  damaged,
  decodeFoot,
  decodeFrame,
  decodeHead,
  encodeFoot,
  encodeHead,
  FOOT_BYTES,
  FRAME_BYTES,
  FRAME_HEAD_BYTES,
  FRAME_STRIDE,
  frameStart,
  HEAD_BYTES,
  headBytes,
  type SnapshotFoot,
  type SnapshotFrame,
  writeFrameHead,
} from './format.js';

/** Writes a snapshot file, from the beginning or from the end of the valid frames that it has. */
export class SnapshotFileWriter {
  private readonly file: DiskFile;
  private readonly crc32: Crc32;
  /** Frames in the layout of the file. All are complete except the last one. */
  private readonly block = Buffer.allocUnsafe(BLOCK_BYTES);
  /** Position of the block in the file. */
  private position: number;
  /** Size of the complete frames in the block. */
  private finishedBytes = 0;
  /** Payload bytes in the incomplete frame that follows them. */
  private frameBytes = 0;
  /** Payload bytes in the file and the block together. */
  private payloadBytes = 0;
  /** CRC-32 of the payload of all complete frames. */
  private checksum = 0;
  private unsyncedBytes = 0;
  /** The last background fsync. It resolves with its error. */
  private syncing: Promise<Error | undefined> = Promise.resolve(undefined);

  private constructor(file: DiskFile, headSize: number, crc32: Crc32) {
    this.file = file;
    this.position = headSize;
    this.crc32 = crc32;
  }

  /** Starts a new file. */
  static async begin(file: DiskFile, group: number, meta: SnapshotMeta, crc32: Crc32): Promise<SnapshotFileWriter> {
    const head = encodeHead(group, meta, crc32);
    await toPromise((done) => file.write(head, 0, done));
    return new SnapshotFileWriter(file, head.length, crc32);
  }

  /**
   * Continues a file that {@link begin} started, after its last valid frame of the full size. The valid frames are
   * written again. If an earlier fsync had failed, the kernel would regard their pages as clean, and the final fsync
   * would not write them.
   */
  static async resume(file: DiskFile, group: number, meta: SnapshotMeta, crc32: Crc32): Promise<SnapshotFileWriter> {
    const writer = await SnapshotFileWriter.begin(file, group, meta, crc32);
    while (await writer.resumeBlock());
    await file.truncate(writer.position);
    return writer;
  }

  /** Size of the payload so far. */
  get sizeBytes(): number {
    return this.payloadBytes;
  }

  /**
   * Adds to the payload. When this resolves, at most one block is not yet written to the file.
   *
   * @param checksums as for `SnapshotDraft.write`; they fit the frames if the chunk begins with one
   */
  async write(chunk: Uint8Array, checksums: readonly number[] = []): Promise<void> {
    const known = this.frameBytes === 0 && FRAME_BYTES === CRC_FRAME_BYTES ? checksums : [];
    let at = 0;
    while (at < chunk.length) {
      // A full block is written at the next call, not when it gets full. If its write fails, the next call thus retries
      // it.
      if (this.finishedBytes === BLOCK_BYTES) await this.flush();
      at += this.copyIntoFrame(chunk, at, known[at / FRAME_BYTES]);
    }
  }

  /** Writes all complete frames to the file. They are not yet durable then. */
  async flush(): Promise<void> {
    this.unsyncedBytes += this.finishedBytes;
    await this.writeFrames();
    if (this.unsyncedBytes < SYNC_BYTES) return;
    // Otherwise the kernel writes everything at the end, which takes seconds, and delays the fsyncs of the logs.
    await this.synced();
    this.unsyncedBytes = 0;
    this.syncing = new Promise((resolve) => this.file.sync(resolve));
  }

  /** Resolves when no operation on the file is in progress in the background. Wait for it before the file is closed. */
  async settled(): Promise<void> {
    await this.syncing;
  }

  /** The kernel reports a failed write to one fsync only, so this error is sticky. */
  private async synced(): Promise<void> {
    const error = await this.syncing;
    if (error !== undefined) throw error;
  }

  private async writeFrames(): Promise<void> {
    const { block, finishedBytes } = this;
    if (finishedBytes === 0) return;
    await toPromise((done) => this.file.write(block.subarray(0, finishedBytes), this.position, done));
    block.copyWithin(0, finishedBytes, finishedBytes + FRAME_HEAD_BYTES + this.frameBytes);
    this.position += finishedBytes;
    this.finishedBytes = 0;
  }

  /** Completes the file and makes its content durable. */
  async finish(): Promise<SnapshotFoot> {
    if (this.frameBytes > 0) this.endFrame();
    await this.writeFrames();
    await this.synced();
    const foot = { sizeBytes: this.payloadBytes, checksum: this.checksum };
    await toPromise((done) => this.file.write(encodeFoot(foot, this.crc32), this.position, done));
    await toPromise((done) => this.file.sync(done));
    return foot;
  }

  /** Copies as many bytes as fit into the incomplete frame. Returns their number. */
  private copyIntoFrame(chunk: Uint8Array, from: number, checksum: number | undefined): number {
    const size = Math.min(FRAME_BYTES - this.frameBytes, chunk.length - from);
    this.block.set(chunk.subarray(from, from + size), this.finishedBytes + FRAME_HEAD_BYTES + this.frameBytes);
    this.frameBytes += size;
    this.payloadBytes += size;
    if (this.frameBytes === FRAME_BYTES) this.endFrame(checksum);
    return size;
  }

  private endFrame(known?: number): void {
    const start = this.finishedBytes + FRAME_HEAD_BYTES;
    const payload = this.block.subarray(start, start + this.frameBytes);
    const checksum = known ?? this.crc32(payload);
    writeFrameHead(this.block, this.finishedBytes, payload.length, checksum);
    this.checksum = combineCrc32(this.checksum, payload, checksum, this.crc32);
    this.finishedBytes = start + payload.length;
    this.frameBytes = 0;
  }

  /** Reads the next block of the file and writes its valid frames again. Returns false when that was the last one. */
  private async resumeBlock(): Promise<boolean> {
    const bytes = this.block.subarray(0, await this.file.readInto(this.block, this.position));
    for (; this.finishedBytes < BLOCK_BYTES; this.finishedBytes += FRAME_STRIDE) {
      const frame = decodeFrame(bytes, this.finishedBytes, this.crc32);
      // A shorter frame was the last one of a finished file. Its payload is received again.
      if (frame?.payload.length !== FRAME_BYTES) break;
      this.checksum = combineCrc32(this.checksum, frame.payload, frame.checksum, this.crc32);
      this.payloadBytes += FRAME_BYTES;
    }
    const isFull = this.finishedBytes === BLOCK_BYTES;
    await this.writeFrames();
    return isFull;
  }
}

/** Reads a complete snapshot file. */
export class SnapshotFileReader {
  readonly meta: SnapshotMeta;
  readonly foot: SnapshotFoot;
  private readonly file: ReadableFile;
  private readonly name: string;
  private readonly headSize: number;
  private readonly crc32: Crc32;

  private constructor(
    file: ReadableFile,
    name: string,
    head: { meta: SnapshotMeta; size: number },
    foot: SnapshotFoot,
    crc32: Crc32,
  ) {
    this.file = file;
    this.name = name;
    this.meta = head.meta;
    this.headSize = head.size;
    this.foot = foot;
    this.crc32 = crc32;
  }

  /** @throws FlotillaError `SNAPSHOT_CORRUPT`, `DATA_DIR_FOREIGN` */
  static async open(file: ReadableFile, name: string, group: number, crc32: Crc32): Promise<SnapshotFileReader> {
    const head = await readHead(file, name, group, crc32);
    const size = await file.sizeBytes();
    const foot = decodeFoot(await file.read(Math.max(0, size - FOOT_BYTES), FOOT_BYTES), crc32);
    if (foot === undefined) throw damaged(name, 'its footer is missing or corrupt');
    if (endOfFrames(head.size, foot.sizeBytes) + FOOT_BYTES !== size) throw damaged(name, 'its size is wrong');
    return new SnapshotFileReader(file, name, head, foot, crc32);
  }

  /**
   * Reads the payload from an offset on, frame by frame. The caller may keep the buffers.
   *
   * @throws FlotillaError `SNAPSHOT_CORRUPT`
   */
  async *read(fromBytes: number): AsyncGenerator<Uint8Array> {
    for await (const { bytes } of this.partsFrom(fromBytes, (at) => this.makeBlock(at))) yield bytes;
  }

  /** Like `read`, with the frame checksums and without allocation. Each part is valid until the next is requested. */
  readParts(fromBytes: number): AsyncGenerator<SnapshotPart> {
    return this.partsFrom(fromBytes, this.twoBlocks());
  }

  private async *partsFrom(fromBytes: number, bufferFor: (at: number) => Buffer): AsyncGenerator<SnapshotPart> {
    const first = fromBytes - (fromBytes % FRAME_BYTES);
    let start = fromBytes - first;
    let whole = 0;
    for await (const frames of this.blocksFrom(first, bufferFor)) {
      for (const { payload, checksum } of frames) {
        whole = combineCrc32(whole, payload, checksum, this.crc32);
        yield start > 0 ? { bytes: payload.subarray(start) } : { bytes: payload, checksum };
        start = 0;
      }
    }
    // A valid frame may be in the wrong place.
    if (first === 0 && whole !== this.foot.checksum) throw damaged(this.name, 'its checksum is wrong');
  }

  /** Reads the whole file and checks all checksums. @throws FlotillaError `SNAPSHOT_CORRUPT` */
  async verify(): Promise<void> {
    let whole = 0;
    for await (const frames of this.blocksFrom(0, this.twoBlocks())) {
      for (const { payload, checksum } of frames) whole = combineCrc32(whole, payload, checksum, this.crc32);
    }
    if (whole !== this.foot.checksum) throw damaged(this.name, 'its checksum is wrong');
  }

  /** Yields the frames of each block from the payload byte `from` on. The next block is read while the caller has one. */
  private async *blocksFrom(from: number, bufferFor: (at: number) => Buffer): AsyncGenerator<Iterable<SnapshotFrame>> {
    const begin = (at: number) => (at < this.foot.sizeBytes ? this.framesAt(at, bufferFor(at)) : undefined);
    let next = begin(from);
    let settled: Promise<unknown> | undefined;
    try {
      for (let at = from; next !== undefined; at += BLOCK_PAYLOAD_BYTES) {
        const frames = await next;
        next = begin(at + BLOCK_PAYLOAD_BYTES);
        settled = next?.catch(() => undefined);
        yield frames;
      }
    } finally {
      // The file is closed after this.
      await settled;
    }
  }

  /** Alternates between two buffers: one is read into while the other is in use. */
  private twoBlocks(): (at: number) => Buffer {
    const blocks: Buffer[] = [];
    return (at) => (blocks[Math.floor(at / BLOCK_PAYLOAD_BYTES) % 2] ??= this.makeBlock(at));
  }

  /** Allocates a buffer for the frames from the payload byte `at` on, at most {@link BLOCK_BYTES}. */
  private makeBlock(at: number): Buffer {
    const size = endOfFrames(this.headSize, this.foot.sizeBytes) - frameStart(this.headSize, at);
    return Buffer.allocUnsafe(Math.min(BLOCK_BYTES, size));
  }

  /** Reads a block with the frames from the payload byte `at` on. Each frame is checked when it is iterated. */
  private async framesAt(at: number, block: Buffer): Promise<Iterable<SnapshotFrame>> {
    const size = await this.file.readInto(block, frameStart(this.headSize, at));
    return this.framesIn(block.subarray(0, size), at);
  }

  private *framesIn(block: Buffer, from: number): Generator<SnapshotFrame> {
    const end = Math.min(this.foot.sizeBytes, from + BLOCK_PAYLOAD_BYTES);
    for (let at = from; at < end; at += FRAME_BYTES) {
      const frame = decodeFrame(block, frameStart(0, at - from), this.crc32);
      if (frame?.payload.length !== Math.min(FRAME_BYTES, end - at)) {
        throw damaged(this.name, `the frame at byte ${at} is corrupt`);
      }
      yield frame;
    }
  }
}

/** @throws FlotillaError `SNAPSHOT_CORRUPT`, `DATA_DIR_FOREIGN` */
export async function readHead(
  file: ReadableFile,
  name: string,
  group: number,
  crc32: Crc32,
): Promise<{ meta: SnapshotMeta; size: number }> {
  const size = headBytes(await file.read(0, HEAD_BYTES));
  const meta = decodeHead(await file.read(0, size), group, name, crc32);
  return { meta, size };
}

function endOfFrames(headSize: number, sizeBytes: number): number {
  return headSize + sizeBytes + Math.ceil(sizeBytes / FRAME_BYTES) * FRAME_HEAD_BYTES;
}

/** Size of the payload in a full block. */
const BLOCK_PAYLOAD_BYTES = (BLOCK_BYTES / FRAME_STRIDE) * FRAME_BYTES;
/** A large file is fsynced in the background after this many bytes. */
const SYNC_BYTES = 8 * 1024 * 1024;
