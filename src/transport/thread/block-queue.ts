import { FixedQueue } from '../../base/index.js';
import type { UnsentBytes } from '../quic/streams/stream.js';

/** The unsent bytes of a stream in the thread. They stay in the blocks in which they have come from the main thread. */
export class BlockQueue implements UnsentBytes {
  length = 0;
  private readonly later = new FixedQueue<Buffer>();
  /** What is left of the first block. */
  private first: Buffer | undefined;
  private readonly onConsumed: () => void;
  private readonly onFree: (block: ArrayBuffer) => void;

  /** @param onFree gets each block when the queue does not use it any more */
  constructor(onConsumed: () => void, onFree: (block: ArrayBuffer) => void) {
    this.onConsumed = onConsumed;
    this.onFree = onFree;
  }

  /** Takes over the whole block of which `bytes` are a part. */
  push(bytes: Buffer): void {
    if (bytes.length === 0) return;
    this.length += bytes.length;
    if (this.first === undefined) this.first = bytes;
    else this.later.push(bytes);
  }

  /** The view ends with the first block. */
  view(sizeMax: number): Buffer {
    return (this.first ?? NOTHING).subarray(0, sizeMax);
  }

  consume(size: number): void {
    const { first = NOTHING } = this;
    this.length -= size;
    if (size < first.length) this.first = first.subarray(size);
    else this.dropFirst();
    this.onConsumed();
  }

  clear(): void {
    this.length = 0;
    while (this.first !== undefined) this.dropFirst();
  }

  private dropFirst(): void {
    const { first } = this;
    this.first = this.later.shift();
    if (first !== undefined) this.onFree(first.buffer as ArrayBuffer);
  }
}

const NOTHING = Buffer.alloc(0);
