import { assert } from '../assert.js';
import { blocks } from './block-pool.js';

/** A stream keeps its own block up to this size. Larger ones come from the pool, and return to it when they are empty. */
const OWN_BYTES_MAX = 64 * 1024;

/**
 * The unsent bytes of a stream, in one contiguous block:
 *
 * ```
 *   0 ....... start ########## end ............ capacity
 *   (sent)          (waiting)      (reserved next)
 * ```
 *
 * Frames are encoded directly into the block: call `reserve`, write to `bytes`, then call `commit`. The transport sends from
 * the front, with `view` and `consume`. The bytes are contiguous, because quiche's `streamSend` accepts a single slice: each
 * chunk of a list would need a native call or a copy. An empty buffer uses at most 64 KiB.
 */
export class SendBuffer {
  /** The block. Read this field again after every `reserve`, because another block may have replaced it. */
  bytes: Buffer;
  /** Offset of the first unsent byte. */
  start = 0;
  /** Offset after the last committed byte. */
  end = 0;
  /** The stream's own block. It replaces a larger one when that is empty. */
  private own: Buffer;

  constructor(initialBytes = 1024) {
    this.own = Buffer.allocUnsafeSlow(initialBytes);
    this.bytes = this.own;
  }

  /** The number of unsent bytes. */
  get length(): number {
    return this.end - this.start;
  }

  /** Reserves `size` more bytes and returns the offset in `bytes` at which to write them. */
  reserve(size: number): number {
    if (this.end + size > this.bytes.length) this.compactOrGrow(size);
    return this.end;
  }

  /** Adds the `size` bytes that were written at `end`. */
  commit(size: number): void {
    this.end += size;
  }

  /** Copies `chunk` to the end. */
  append(chunk: Uint8Array): void {
    const at = this.reserve(chunk.length);
    this.bytes.set(chunk, at);
    this.end = at + chunk.length;
  }

  /** Returns a view of at most `sizeMax` unsent bytes from the front. It is valid until the next `reserve` or `consume`. */
  view(sizeMax: number): Buffer {
    const size = Math.min(sizeMax, this.end - this.start);
    return this.bytes.subarray(this.start, this.start + size);
  }

  /** Removes `size` bytes from the front, after they were sent. */
  consume(size: number): void {
    this.start += size;
    assert(this.start <= this.end, 'consumed no more than was waiting');
    if (this.start === this.end) this.clear();
  }

  clear(): void {
    this.start = 0;
    this.end = 0;
    if (this.bytes === this.own) return;
    blocks.release(this.bytes);
    this.bytes = this.own;
  }

  private compactOrGrow(size: number): void {
    const waiting = this.end - this.start;
    if (waiting + size <= this.bytes.length && this.start >= this.bytes.length >>> 1) {
      this.bytes.copyWithin(0, this.start, this.end);
    } else {
      this.moveTo(blockFor(waiting + size, this.bytes.length));
    }
    this.start = 0;
    this.end = waiting;
  }

  private moveTo(block: Buffer): void {
    this.bytes.copy(block, 0, this.start, this.end);
    if (this.bytes !== this.own) blocks.release(this.bytes);
    if (block.length <= OWN_BYTES_MAX) this.own = block;
    this.bytes = block;
  }
}

/** Returns a block for `size` bytes. It rounds up to a power of two, so that a growing buffer is copied only a few times. */
function blockFor(size: number, currentBytes: number): Buffer {
  const capacity = 2 ** Math.ceil(Math.log2(Math.max(size, currentBytes + 1)));
  return capacity <= OWN_BYTES_MAX ? Buffer.allocUnsafeSlow(capacity) : blocks.acquire(capacity);
}
