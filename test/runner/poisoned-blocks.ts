import { blocks } from '../../src/base/bytes/block-pool.js';

/** Overwrites every block that is released, so that a later use damages a message. Releasing a block twice throws. */
export function poisonReleasedBlocks(): void {
  const released = new WeakSet<Buffer>();
  const { acquire, release } = blocks;
  blocks.acquire = (bytes) => {
    const block = acquire.call(blocks, bytes);
    released.delete(block);
    return block;
  };
  blocks.release = (block) => {
    if (released.has(block)) throw new Error('a block was released twice');
    released.add(block);
    release.call(blocks, block.fill(POISON));
  };
}

/** No MessagePack value begins with this byte. */
const POISON = 0xc1;
