import { blocks } from '../../base/index.js';

/**
 * Owns the pooled block that holds an encoder's last result. A result is copied synchronously, so the block returns to the pool
 * with the next encoding or the next microtask, whichever comes first.
 */
export class EncoderBlock {
  private block: Buffer | undefined;

  hold(block: Buffer): void {
    this.release();
    this.block = block;
    void Promise.resolve().then(() => this.release());
  }

  release(): void {
    if (this.block === undefined) return;
    blocks.release(this.block);
    this.block = undefined;
  }
}
