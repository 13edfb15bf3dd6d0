/**
 * Reuses large memory blocks of one size, which would otherwise be allocated and collected in most event-loop
 * iterations. A block must not be used after its release.
 */
export class BlockPool {
  readonly blockBytes: number;
  private readonly spareMax: number;
  private readonly spare: Buffer[] = [];

  /** The pool keeps at most `spareMax` unused blocks, which are `blockBytes * spareMax` bytes. */
  constructor(blockBytes: number, spareMax: number) {
    this.blockBytes = blockBytes;
    this.spareMax = spareMax;
  }

  /** Returns a block, which may contain old data. */
  acquire(): Buffer {
    return this.spare.pop() ?? Buffer.allocUnsafeSlow(this.blockBytes);
  }

  /** Keeps a block for later, unless the pool is full or the block has another size. */
  release(block: Buffer): void {
    if (block.length === this.blockBytes && this.spare.length < this.spareMax) this.spare.push(block);
  }
}

/** Reuses memory blocks of several sizes, with one {@link BlockPool} for each. */
export class BlockPools {
  private readonly pools: readonly BlockPool[];

  /** @param sizes each block size with its maximum number of spare blocks, in ascending order */
  constructor(sizes: readonly (readonly [blockBytes: number, spareMax: number])[]) {
    this.pools = sizes.map(([blockBytes, spareMax]) => new BlockPool(blockBytes, spareMax));
  }

  /** Returns a block of the smallest sufficient size, or `undefined` when there is none of at most `bytesMax`. */
  acquire(bytes: number, bytesMax = Number.POSITIVE_INFINITY): Buffer | undefined {
    for (const pool of this.pools) {
      if (bytes <= pool.blockBytes) return pool.blockBytes > bytesMax ? undefined : pool.acquire();
    }
    return undefined;
  }

  /** Keeps a block for later, unless its pool is full or no pool has blocks of this size. */
  release(block: Buffer): void {
    for (const pool of this.pools) {
      if (block.length > pool.blockBytes) continue;
      pool.release(block);
      return;
    }
  }
}
