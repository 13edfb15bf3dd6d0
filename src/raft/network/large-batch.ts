import { RpcError } from '../../base/index.js';
import type { RaftMessage } from '../core/message.js';
import { ENTRY_HEAD_BYTES, type MemberId, writeEntryHead } from '../log-entry.js';
import type { GroupId } from '../replicated-group.js';
import { messageBytes, writeMessage } from './encode-messages.js';
import { FRAME_KIND } from './link-frames.js';

/**
 * Large messages to one peer that wait for the end of the event-loop iteration. It refers to the data of log
 * entries, which all peers share, and copies them only when a part of them is sent.
 */
export class LargeBatch {
  /** The group of each message. */
  readonly groups: GroupId[] = [];
  private readonly pieces: Uint8Array[] = [];
  private bytes = 0;

  /** The bytes of the waiting messages. */
  get length(): number {
    return this.bytes;
  }

  /** Adds a message, and returns by how many bytes the batch has grown. */
  add(group: GroupId, from: MemberId, message: RaftMessage): number {
    const size = messageBytes(message);
    this.bytes += size;
    this.groups.push(group);
    if (message.type !== 'appendRequest') {
      const piece = Buffer.allocUnsafe(size);
      writeMessage(piece, 0, group, from, message);
      this.pieces.push(piece);
      return size;
    }
    const empty = { ...message, entries: [] };
    const head = Buffer.allocUnsafe(messageBytes(empty));
    writeMessage(head, 0, group, from, empty);
    // The number of bytes of the entries is the last field of the header.
    head.writeUInt32LE(size - head.length, head.length - 4);
    this.pieces.push(head);
    for (const entry of message.entries) {
      const entryHead = Buffer.allocUnsafe(ENTRY_HEAD_BYTES);
      writeEntryHead(entryHead, 0, entry);
      this.pieces.push(entryHead, entry.data);
    }
    return size;
  }

  /** Returns the messages as frames of at most `frameBytesMax` bytes. */
  toFrames(frameBytesMax: number): LargeFrames {
    return new LargeFrames(this.pieces, this.bytes, frameBytesMax);
  }
}

/** The frames of a large batch: several of kind `PART` and a `LAST_PART`, or a single `BATCH`. */
export class LargeFrames {
  /** The number of frames. */
  readonly count: number;
  /** The bytes of all frames. */
  readonly bytes: number;
  private readonly pieces: readonly Uint8Array[];
  /** All frames but the last one have this length. */
  readonly frameBytesMax: number;
  private left: number;
  /** The next byte is `pieces[piece][offset]`. */
  private piece = 0;
  private offset = 0;
  private frame: Buffer | undefined;

  constructor(pieces: readonly Uint8Array[], bytes: number, frameBytesMax: number) {
    this.pieces = pieces;
    this.left = bytes;
    this.frameBytesMax = frameBytesMax;
    this.count = Math.ceil(bytes / (frameBytesMax - 1));
    this.bytes = bytes + this.count;
  }

  /** Whether the last frame was taken. */
  get isOver(): boolean {
    return this.left === 0;
  }

  /** Returns the next frame. It is valid until the next call. */
  next(): Uint8Array {
    const size = Math.min(this.left + 1, this.frameBytesMax);
    const isFirst = this.frame === undefined;
    this.frame ??= Buffer.allocUnsafe(size);
    const frame = this.frame.subarray(0, size);
    this.left -= size - 1;
    if (this.left > 0) frame[0] = FRAME_KIND.PART;
    else frame[0] = isFirst ? FRAME_KIND.BATCH : FRAME_KIND.LAST_PART;
    for (let at = 1; at < size;) {
      const piece = this.pieces[this.piece] as Uint8Array;
      const end = Math.min(piece.length, this.offset + size - at);
      frame.set(piece.subarray(this.offset, end), at);
      at += end - this.offset;
      this.offset = end;
      if (end < piece.length) continue;
      this.piece += 1;
      this.offset = 0;
    }
    return frame;
  }
}

/**
 * Reassembles the parts of a large batch as they arrive. Copying several megabytes after the last part would block the
 * messages of other groups for milliseconds.
 */
export class LargeBatchAssembler {
  private readonly expectedBytes: (first: Buffer) => number;
  private batch: Buffer | undefined;
  private bytes = 0;

  /** @param expectedBytes how large the batch with this first part is likely to be */
  constructor(expectedBytes: (first: Buffer) => number) {
    this.expectedBytes = expectedBytes;
  }

  /** @throws RpcError `MESSAGE_TOO_LARGE` */
  add(part: Buffer): void {
    const bytes = this.bytes + part.length;
    if (bytes > BATCH_BYTES_MAX) {
      throw RpcError.of('MESSAGE_TOO_LARGE', `a batch is larger than ${BATCH_BYTES_MAX} bytes`);
    }
    let { batch } = this;
    if (batch === undefined || batch.length < bytes) {
      const size = batch === undefined ? Math.min(this.expectedBytes(part), RESERVED_BYTES_MAX) : 2 * batch.length;
      const grown = Buffer.allocUnsafeSlow(Math.max(bytes, size));
      batch?.copy(grown, 0, 0, this.bytes);
      this.batch = grown;
      batch = grown;
    }
    part.copy(batch, this.bytes);
    this.bytes = bytes;
  }

  /** Returns the batch, and begins with the next one. */
  finish(): Buffer {
    const batch = this.batch?.subarray(0, this.bytes) ?? EMPTY;
    this.clear();
    return batch;
  }

  clear(): void {
    this.batch = undefined;
    this.bytes = 0;
  }
}

/** Reassembles a stream that consists of parts. @throws RpcError `MESSAGE_UNDECODABLE`, `MESSAGE_TOO_LARGE` */
export async function* assembleParts(
  frames: AsyncIterable<unknown>,
  expectedBytes: (first: Buffer) => number,
): AsyncIterable<Buffer> {
  const assembler = new LargeBatchAssembler(expectedBytes);
  for await (const frame of frames) {
    if (!Buffer.isBuffer(frame) || (frame[0] !== FRAME_KIND.PART && frame[0] !== FRAME_KIND.LAST_PART)) {
      throw RpcError.of('MESSAGE_UNDECODABLE', 'the frame is not a part of a large command');
    }
    assembler.add(frame.subarray(1));
    if (frame[0] === FRAME_KIND.LAST_PART) yield assembler.finish();
  }
}

/** Maximum size of a batch, which is assembled in memory. It fits the largest log entry plus other messages. */
const BATCH_BYTES_MAX = 320 * 1024 * 1024;
/** A peer cannot make this director reserve more than this without sending it. */
const RESERVED_BYTES_MAX = 16 * 1024 * 1024;
const EMPTY = Buffer.alloc(0);
