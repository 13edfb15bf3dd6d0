import { BLOCK_HEADROOM_BYTES, blocks } from '../../base/index.js';
import { FLAG, FRAME_HEADER_BYTES, LENGTH_FIELD_BYTES } from './frame.js';

/** Receives the frames of a stream. */
export interface FrameSink {
  /**
   * The body is `bytes[bodyStart, bodyEnd)`. `bytes` is valid only during the call. Returns false to stop reading because
   * the stream ends; the rest of the data is dropped.
   */
  onFrame(type: number, flags: number, callId: number, bytes: Buffer, bodyStart: number, bodyEnd: number): boolean;
}

/**
 * - `tooLong`, `tooShort`: The length field of a frame has an invalid value.
 * - `truncated`: The stream has ended within a frame.
 * - `overBudget`: The source has no memory for an incomplete frame.
 */
export type FrameFault = 'tooLong' | 'tooShort' | 'truncated' | 'overBudget';

/** The stream of a reader. It spreads work over event-loop iterations, and limits the memory of its connection. */
export interface FrameSource {
  isTurnOver(): boolean;
  putBack(rest: Buffer, fin: boolean): void;
  /** Reserves memory, and returns false if there is not enough. A negative number frees it. */
  keep(bytes: number): boolean;
  /** The data has completed a large frame, and no further one has begun. */
  longMessageEnded?(): void;
}

export interface FrameMemory {
  hasRoomToReceive(bytes: number): boolean;
}

/**
 * Splits the bytes of a stream into frames. A frame that arrives in one piece is not copied. One that arrives in
 * several pieces is collected in a buffer, which grows with the bytes that have arrived: a peer that announces a large
 * frame and sends nothing else costs 1 KiB.
 *
 * A few bytes can be expensive: 300 compressed ones may expand to megabytes. So after potentially slow frames, the
 * reader checks with its source whether the time slice is over, and if so defers the remaining frames.
 */
export class RpcFrameReader {
  private readonly sink: FrameSink;
  private lengthMax: number;
  private partial: Buffer | undefined;
  private partialBytes = 0;
  /** The part of `partial` that is reserved with the source, and may be used. */
  private capacityBytes = 0;
  private readonly source: FrameSource;
  private readonly memory: FrameMemory | undefined;
  /** Work done since the last time-slice check, in bytes of uncompressed frames. */
  private uncheckedBytes = 0;
  /**
   * After an exhausted time slice, this many frames are each followed by a check, because their handlers may be slow.
   */
  private watchedFrames = 0;
  /** Whether the current data has completed a large frame. */
  private hasLargeFrame = false;

  /** @param memory is asked first, if a lack of memory should fail only this stream */
  constructor(source: FrameSource, sink: FrameSink, lengthMax: number, memory?: FrameMemory) {
    this.memory = memory;
    this.source = source;
    this.sink = sink;
    this.lengthMax = lengthMax;
  }

  /** Drops an incomplete frame and returns its memory. Call it after the last `push`. */
  release(): void {
    if (this.partial !== undefined) blocks.release(this.takePartial());
  }

  /** Changes the limit for the `length` field of later frames. */
  setLengthMax(lengthMax: number): void {
    this.lengthMax = lengthMax;
  }

  /** How many bytes of an incomplete frame have arrived. */
  get pendingBytes(): number {
    return this.partialBytes;
  }

  /**
   * Reads the next bytes of the stream. Returns a fault if they are invalid; the reader cannot be used after that.
   * Returns `later` if some of them, and `fin`, were put back to the source.
   */
  push(data: Buffer, fin: boolean): FrameFault | 'later' | undefined {
    let at = 0;
    const end = data.length;
    this.hasLargeFrame = false;
    if (this.partialBytes > 0) {
      const used = this.complete(data);
      if (typeof used === 'string') return used;
      if (used < 0) return undefined;
      at = used;
      if (this.partialBytes === 0 && this.defersRest(data, at, fin)) return 'later';
    }
    while (this.partialBytes === 0 && end - at >= LENGTH_FIELD_BYTES) {
      const length = data.readUInt32BE(at);
      const fault = this.faultOf(length);
      if (fault !== undefined) return fault;
      const next = at + LENGTH_FIELD_BYTES + length;
      if (next > end) break;
      if (!this.emit(data, at, next)) return undefined;
      at = next;
      if (this.defersRest(data, at, fin)) return 'later';
    }
    return this.keepRest(data, at, fin);
  }

  /** Keeps the beginning of a frame until the rest arrives. */
  private keepRest(data: Buffer, at: number, fin: boolean): FrameFault | undefined {
    if (at < data.length) {
      const frameBytes = data.length - at < LENGTH_FIELD_BYTES ? 0 : LENGTH_FIELD_BYTES + data.readUInt32BE(at);
      if (!this.append(data, at, data.length, frameBytes)) return 'overBudget';
    }
    if (this.hasLargeFrame && this.partialBytes === 0) this.source.longMessageEnded?.();
    return fin && this.partialBytes > 0 ? 'truncated' : undefined;
  }

  private faultOf(length: number): FrameFault | undefined {
    if (length > this.lengthMax) return 'tooLong';
    return length < FRAME_HEADER_BYTES - LENGTH_FIELD_BYTES ? 'tooShort' : undefined;
  }

  /** Puts back the bytes after a frame if the time slice is over. */
  private defersRest(data: Buffer, at: number, fin: boolean): boolean {
    if ((this.uncheckedBytes < CHECK_AFTER_BYTES && this.watchedFrames === 0) || at === data.length) return false;
    if (this.watchedFrames > 0) this.watchedFrames -= 1;
    this.uncheckedBytes = 0;
    if (!this.source.isTurnOver()) return false;
    this.watchedFrames = WATCHED_FRAMES;
    this.source.putBack(data.subarray(at), fin);
    return true;
  }

  private emit(data: Buffer, at: number, next: number): boolean {
    this.uncheckedBytes += (data[at + 5] ?? 0) & FLAG.COMPRESSED ? CHECK_AFTER_BYTES : next - at + HANDLER_BYTES;
    if (next - at >= LARGE_FRAME_BYTES) this.hasLargeFrame = true;
    return this.sink.onFrame(
      data[at + 4] ?? 0,
      data[at + 5] ?? 0,
      data.readUInt32BE(at + 6),
      data,
      at + FRAME_HEADER_BYTES,
      next,
    );
  }

  /** Adds bytes to the incomplete frame. Returns how many it needed, or -1 when the sink has stopped reading. */
  private complete(data: Buffer): number | FrameFault {
    let at = 0;
    if (this.partialBytes < LENGTH_FIELD_BYTES) {
      at = Math.min(LENGTH_FIELD_BYTES - this.partialBytes, data.length);
      if (!this.append(data, 0, at, 0)) return 'overBudget';
      if (this.partialBytes < LENGTH_FIELD_BYTES) return at;
    }
    const partial = this.partial as Buffer;
    const length = partial.readUInt32BE(0);
    const fault = this.faultOf(length);
    if (fault !== undefined) return fault;
    const total = LENGTH_FIELD_BYTES + length;
    const next = at + Math.min(total - this.partialBytes, data.length - at);
    if (!this.append(data, at, next, total)) return 'overBudget';
    at = next;
    if (this.partialBytes < total) return at;
    const whole = this.takePartial();
    const isReading = this.emit(whole, 0, total);
    blocks.release(whole);
    return isReading ? at : -1;
  }

  /** Ends the reservation for the incomplete frame, and passes its buffer to the caller. */
  private takePartial(): Buffer {
    const { partial, capacityBytes } = this;
    this.partial = undefined;
    this.partialBytes = 0;
    this.capacityBytes = 0;
    this.source.keep(-capacityBytes);
    return partial as Buffer;
  }

  /**
   * Copies bytes to the buffer of the incomplete frame. Returns false when there is no memory for a larger buffer.
   *
   * @param frameBytes the size of the whole frame, or 0 if its length field is incomplete
   */
  private append(data: Buffer, from: number, to: number, frameBytes: number): boolean {
    const needed = this.partialBytes + to - from;
    if (needed > this.capacityBytes && !this.grow(capacityFor(needed, frameBytes))) return false;
    data.copy(this.partial as Buffer, this.partialBytes, from, to);
    this.partialBytes = needed;
    return true;
  }

  private grow(capacityBytes: number): boolean {
    const addedBytes = capacityBytes - this.capacityBytes;
    const isSmall = capacityBytes <= SMALL_BYTES;
    if (!isSmall && this.memory?.hasRoomToReceive(addedBytes) === false) return false;
    if (!this.source.keep(addedBytes)) return false;
    const grown = isSmall ? Buffer.allocUnsafe(capacityBytes) : blocks.acquire(capacityBytes);
    if (this.partial !== undefined) {
      this.partial.copy(grown, 0, 0, this.partialBytes);
      blocks.release(this.partial);
    }
    this.partial = grown;
    this.capacityBytes = capacityBytes;
    return true;
  }
}

/** Frames are decoded and handled at about 1 µs per 100 bytes, and a time-slice check costs 0.1 µs. */
const CHECK_AFTER_BYTES = 16 * 1024;
/** The cost of a frame's handler, in bytes, added to the frame's size. */
const HANDLER_BYTES = 1024;
const WATCHED_FRAMES = 16;
/** A window hardly ever ends exactly where such a frame does. */
const LARGE_FRAME_BYTES = 512;
const SMALL_BYTES = 1024;
const FIRST_BLOCK_BYTES = 16 * 1024;
const QUADRUPLED_BYTES_MAX = 4 * 1024 * 1024;

/** The size of a buffer for the first `needed` bytes of a frame. It grows in a few fixed steps, and ends at the frame's size. */
function capacityFor(needed: number, frameBytes: number): number {
  if (needed <= SMALL_BYTES) return SMALL_BYTES;
  let stepBytes = FIRST_BLOCK_BYTES;
  while (stepBytes + BLOCK_HEADROOM_BYTES < needed) stepBytes *= stepBytes < QUADRUPLED_BYTES_MAX ? 4 : 2;
  return Math.min(stepBytes + BLOCK_HEADROOM_BYTES, frameBytes);
}
