import { blocks, copyBytes } from '../../base/index.js';
import type { Dialect } from './marks.js';

/**
 * An encoded message: `bytes[start, end)` in the buffer of the encoder, then `tail`. Copy it synchronously, and before
 * the next message is encoded.
 */
export interface EncodedMessage {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** The bytes of a message that is a `Uint8Array`. They are the caller's, so that a large one is copied only once. */
  readonly tail: Uint8Array | undefined;
  /** The lowest dialect in which the message is sent without loss. Unless it is `PLAIN`, the encoding depends on the peer. */
  readonly needs: Dialect;
  /** Whether `isPlain` holds for the value. As MessagePack, the objects of other messages have shorter headers. */
  readonly isPlain: boolean;
}

/**
 * Where a {@link CapturedMessage} keeps its bytes:
 *
 * - `collected`: in memory that is left to the garbage collector. Small messages share a slab.
 * - `unshared`: the same, but never in a slab.
 * - `pooled`: in a block of the pool, or in a slab if the message is small. Its creator owns it, and calls `release`.
 */
export type MessageMemory = 'collected' | 'unshared' | 'pooled';

/** An encoded message that can replace its value wherever a message is sent, any number of times. */
export class CapturedMessage implements EncodedMessage {
  bytes: Buffer;
  readonly start: number;
  end: number;
  /**
   * The caller's bytes, until {@link detach}. A first attempt that is sent immediately copies these, which is faster
   * than a range.
   */
  tail: Uint8Array | undefined;
  readonly needs: Dialect;
  readonly isPlain: boolean;
  /** A packed message as MessagePack, once a receiver has needed that. */
  unpacked: CapturedMessage | undefined;
  private ownsBlock: boolean;

  constructor({ bytes, start, end, tail, needs, isPlain }: EncodedMessage, memory: MessageMemory = 'collected') {
    const size = end - start + (tail === undefined ? 0 : tail.length);
    this.ownsBlock = size > SHARED_BYTES_MAX && memory === 'pooled';
    if (size > SHARED_BYTES_MAX || memory === 'unshared') {
      this.bytes = this.ownsBlock ? blocks.acquire(size) : Buffer.allocUnsafeSlow(size);
      this.start = 0;
    } else {
      if (slabUsed + size > slab.length) {
        slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
        slabUsed = 0;
      }
      this.bytes = slab;
      this.start = slabUsed;
      slabUsed += size;
    }
    this.end = this.start + end - start;
    this.tail = tail;
    this.needs = needs;
    this.isPlain = isPlain;
    copyBytes(bytes, start, end, this.bytes, this.start);
  }

  /** Copies the caller's bytes. It must be called before control returns to the caller. */
  detach(): void {
    const { tail } = this;
    if (tail === undefined) return;
    this.bytes.set(tail, this.end);
    this.end += tail.length;
    this.tail = undefined;
  }

  /** Returns the block of a pooled message, which becomes empty. So it cannot send the bytes of the block's next owner. */
  release(): void {
    if (!this.ownsBlock) return;
    blocks.release(this.bytes);
    this.ownsBlock = false;
    this.bytes = NO_BYTES;
    this.end = 0;
    this.tail = undefined;
  }
}

/** Small messages share a slab, because a `Buffer` for each would cost more than encoding it. A message keeps at most one slab alive. */
const SLAB_BYTES = 32 * 1024;
const SHARED_BYTES_MAX = 2 * 1024;
const NO_BYTES = Buffer.alloc(0);
let slab = NO_BYTES;
let slabUsed = 0;
