import { assert } from '../../../base/index.js';

/** The table whose rows own the values. The arena notifies it when it moves a value. */
export interface ValueOwner {
  sizeOf(row: number): number;
  onMoved(row: number, address: number): void;
}

/**
 * Packs copies of values into large blocks, because a separate buffer per value costs several times as much to allocate
 * and to collect.
 *
 * ```
 *   block    ... row (4 bytes), value (begins at a multiple of 8) ...
 *   starts   one bit for every 8 bytes of a block: set where a value in use begins
 *   address  index of the block * BLOCK_BYTES + offset of the value
 * ```
 *
 * When at most 25 % of what was written to a block is still in use, the rest moves to the open block. So values take at
 * most about four times their size, even if some are long-lived. Under memory pressure the threshold is 75 %, so that
 * deletions free some. Emptied blocks are reused, unless a copy of the arena may read them. A large value has a
 * dedicated block.
 */
export class ValueArena {
  private blocks: ArenaBlock[] = [];
  private open: ArenaBlock = NO_BLOCK;
  private openIndex = 0;
  /** Incremented by `copy`. A block with an older epoch is shared with a copy. */
  private epoch = 0;
  private readonly owner: ValueOwner;
  /** Unused indexes in `blocks`. */
  private readonly free: number[] = [];
  private readonly spare: ArenaBlock[] = [];
  private readonly sparse: number[] = [];
  private isEmptying = false;
  /**
   * The array that `add` has last copied from. The puts of an entry share one, and its `buffer` and `byteOffset`
   * getters cost as much as the copy.
   */
  private source: { readonly bytes: Uint8Array; readonly buffer: ArrayBufferLike; readonly offset: number } | undefined;
  /** The arena is under memory pressure above this size. */
  pressureBytes = Number.POSITIVE_INFINITY;
  /** Size of the blocks that hold values, excluding spare blocks. */
  heldBytes = 0;

  constructor(owner: ValueOwner) {
    this.owner = owner;
  }

  /** Copies the value of `row` from offsets `from` to `to` of `bytes`. Returns its address in the arena. */
  add(row: number, bytes: Uint8Array, from: number, to: number): number {
    const size = to - from;
    if (size > SHARED_BYTES_MAX) return this.addLarge(bytes.subarray(from, to));
    if (this.source?.bytes !== bytes) this.source = { bytes, buffer: bytes.buffer, offset: bytes.byteOffset };
    // `subarray` of a buffer would cost as much as the copy.
    const value = new Uint8Array(this.source.buffer, this.source.offset + from, size);
    let start = (this.open.used + HEAD_BYTES + 7) & ~7;
    // An empty value has to begin inside the block, too.
    if (start + size >= this.open.bytes.length) {
      this.openBlock();
      start = 8;
    }
    const { open } = this;
    open.bytes.set(value, start);
    open.ints[(start - HEAD_BYTES) >>> 2] = row;
    open.starts[start >>> 8] = (open.starts[start >>> 8] as number) | (1 << (start >>> 3));
    open.used = start + size;
    const weight = weightOf(size);
    open.filled += weight;
    open.held += weight;
    return this.openIndex * BLOCK_BYTES + start;
  }

  /** Frees the memory of a value. Its address must not be used afterwards. */
  release(address: number, size: number): void {
    const index = Math.floor(address / BLOCK_BYTES);
    const block = this.blocks[index] as ArenaBlock;
    if (size > SHARED_BYTES_MAX) {
      this.drop(index);
      return;
    }
    const start = address - index * BLOCK_BYTES;
    block.starts[start >>> 8] = (block.starts[start >>> 8] as number) & ~(1 << (start >>> 3));
    block.held -= weightOf(size);
    const isSparse = this.isMostlyEmpty(block) && block !== this.open && !block.isSparse;
    if (isSparse) this.markSparse(index, block);
    // A compaction frees values in the order in which they were written, so the rest of this block is probably freed
    // next.
    const isDraining = this.sparse.length === 1 && this.sparse[0] === index && block.held > 0;
    if (this.sparse.length > 0 && !isDraining) this.emptySparse();
  }

  /** The value as a view, which is valid until the arena changes. */
  view(address: number, size: number): Uint8Array {
    const index = Math.floor(address / BLOCK_BYTES);
    const start = address - index * BLOCK_BYTES;
    const { bytes } = this.blocks[index] as ArenaBlock;
    // `subarray` of a buffer would cost several times as much.
    return new Uint8Array(bytes.buffer, bytes.byteOffset + start, size);
  }

  /** The value as an array that stays valid: a copy, or the block of a large value, which never changes. */
  read(address: number, size: number): Uint8Array {
    const view = this.view(address, size);
    return size > SHARED_BYTES_MAX ? Buffer.from(view.buffer, view.byteOffset, size) : Buffer.from(view);
  }

  /** Size of all blocks in bytes. */
  get bytes(): number {
    return this.heldBytes + this.spare.length * BLOCK_BYTES;
  }

  /** A point-in-time copy that supports only {@link view} and {@link read}. */
  copy(): ValueArena {
    const copy = new ValueArena(this.owner);
    copy.blocks = this.blocks.slice();
    this.epoch += 1;
    return copy;
  }

  private addLarge(value: Uint8Array): number {
    const bytes = Buffer.allocUnsafeSlow(value.length);
    bytes.set(value);
    return this.addBlock({ ...NO_BLOCK, bytes }) * BLOCK_BYTES;
  }

  /** Opens another block, because the open one is full. */
  private openBlock(): void {
    const { open, openIndex } = this;
    this.open = this.spare.pop() ?? newBlock(this.epoch);
    this.openIndex = this.addBlock(this.open);
    if (!this.isMostlyEmpty(open) || open === NO_BLOCK) return;
    this.markSparse(openIndex, open);
  }

  private addBlock(block: ArenaBlock): number {
    const index = this.free.pop() ?? this.blocks.length;
    this.blocks[index] = block;
    this.heldBytes += block.bytes.length;
    return index;
  }

  private isMostlyEmpty({ held, filled }: ArenaBlock): boolean {
    return held * (this.heldBytes > this.pressureBytes ? SPARSE_UNDER_PRESSURE : SPARSE) <= filled;
  }

  private markSparse(index: number, block: ArenaBlock): void {
    block.isSparse = true;
    this.sparse.push(index);
  }

  /** Empties all sparse blocks. Moving their values fills the open block, and so may make further blocks sparse. */
  private emptySparse(): void {
    if (this.isEmptying) return;
    this.isEmptying = true;
    for (let index = this.sparse.pop(); index !== undefined; index = this.sparse.pop()) this.empty(index);
    this.isEmptying = false;
  }

  private empty(index: number): void {
    const block = this.blocks[index] as ArenaBlock;
    for (let word = 0; block.held > 0 && word < block.starts.length; word += 1) {
      for (let bits = block.starts[word] as number; bits !== 0; bits &= bits - 1) {
        this.move(block, (word << 8) | ((31 - Math.clz32(bits & -bits)) << 3));
      }
      block.starts[word] = 0;
    }
    assert(block.held === 0, 'an emptied block without values');
    this.drop(index);
  }

  private move(block: ArenaBlock, start: number): void {
    const row = block.ints[(start - HEAD_BYTES) >>> 2] as number;
    const size = this.owner.sizeOf(row);
    block.held -= weightOf(size);
    this.owner.onMoved(row, this.add(row, block.bytes, start, start + size));
  }

  private drop(index: number): void {
    const block = this.blocks[index] as ArenaBlock;
    this.blocks[index] = NO_BLOCK;
    this.heldBytes -= block.bytes.length;
    this.free.push(index);
    const inUse = this.blocks.length - this.free.length;
    while (this.spare.length > SPARE_MIN && this.spare.length * 2 > inUse) this.spare.pop();
    // A block that a copy may read is left to that copy.
    if (block.epoch !== this.epoch || (this.spare.length >= SPARE_MIN && this.spare.length * 2 >= inUse)) return;
    block.used = 0;
    block.filled = 0;
    block.held = 0;
    block.isSparse = false;
    this.spare.push(block);
  }
}

interface ArenaBlock {
  /** The epoch of the arena in which the block was made. -1: it is never filled again. */
  readonly epoch: number;
  readonly bytes: Uint8Array;
  /** The same memory as `bytes`. */
  readonly ints: Int32Array;
  /** One bit for every 8 bytes: set where a value in use begins. */
  readonly starts: Int32Array;
  /** Fill offset in bytes. */
  used: number;
  /** Weight (see `weightOf`) of all values that were written to the block, and of those that are still in use. */
  filled: number;
  held: number;
  /** The block is in the list of those to be emptied. */
  isSparse: boolean;
}

function newBlock(epoch: number): ArenaBlock {
  const bytes = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  const ints = new Int32Array(bytes.buffer);
  const starts = new Int32Array(BLOCK_BYTES / 256);
  return { epoch, bytes, ints, starts, used: 0, filled: 0, held: 0, isSparse: false };
}

/** Bytes that a value occupies in a block, including its row number and padding. */
function weightOf(size: number): number {
  return (HEAD_BYTES + size + 7) & ~7;
}

/** Sentinel address for a missing value. */
export const NO_ADDRESS = -1;
const BLOCK_BYTES = 64 * 1024;
const HEAD_BYTES = 4;
const SHARED_BYTES_MAX = BLOCK_BYTES / 8;
/** A block is sparse when at most 1 / SPARSE of the bytes written to it are still in use. */
const SPARSE = 4;
const SPARSE_UNDER_PRESSURE = 4 / 3;
/** Number of spare blocks that are always kept. Beyond that, one is kept for every two blocks in use. */
const SPARE_MIN = 16;
const NO_BLOCK: ArenaBlock = {
  epoch: -1,
  bytes: new Uint8Array(0),
  ints: new Int32Array(0),
  starts: new Int32Array(0),
  used: 0,
  filled: 0,
  held: 0,
  isSparse: false,
};
