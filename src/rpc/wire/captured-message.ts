import { copyBytes } from '../../base/index.js';
import type { Dialect } from './marks.js';

/**
 * An encoded message: `bytes[start, end)` in the buffer of the encoder, then `tail`. Copy it before the next message is
 * encoded.
 */
export interface EncodedMessage {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** The bytes of a message that is a `Uint8Array`. They are the caller's, so that a long one is copied only once. */
  readonly tail: Uint8Array | undefined;
  /** The lowest dialect in which the message is sent without loss. Unless it is `PLAIN`, the encoding depends on the peer. */
  readonly needs: Dialect;
  readonly hasCollections: boolean;
}

/** An encoded message that owns its bytes. It stands for its value wherever a message is sent, any number of times. */
export class CapturedMessage implements EncodedMessage {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  readonly tail = undefined;
  readonly needs: Dialect;
  readonly hasCollections: boolean;

  constructor({ bytes, start, end, tail, needs }: EncodedMessage) {
    const size = end - start + (tail === undefined ? 0 : tail.length);
    if (size > SHARED_BYTES_MAX) {
      this.bytes = Buffer.allocUnsafeSlow(size);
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
    this.end = this.start + size;
    this.needs = needs;
    this.hasCollections = needs !== 0;
    copyBytes(bytes, start, end, this.bytes, this.start);
    if (tail !== undefined) this.bytes.set(tail, this.start + end - start);
  }
}

/** Small messages share a slab, because a `Buffer` for each would cost more than encoding it. A call keeps at most one slab alive. */
const SLAB_BYTES = 16 * 1024;
const SHARED_BYTES_MAX = 2 * 1024;
let slab = Buffer.alloc(0);
let slabUsed = 0;
