import type { Clock, Timer } from '../time/clock.js';

/**
 * Reuses the memory of large buffers. V8 counts memory outside the heap towards its next full garbage collection, so a new buffer
 * for each large message would cause one every few calls.
 *
 * A block has one owner at a time, which releases it at most once and then keeps no view of it. A block contains old data, so it
 * is never given to the application. One that is not released is ordinary garbage.
 */
export class BlockPool {
  /** The total size of the blocks that wait to be reused. */
  spareBytes = 0;
  private spareBytesMax = SPARE_BYTES_DEFAULT;
  private readonly classes: (SizeClass | undefined)[] = new Array(CLASS_COUNT).fill(undefined);
  private readonly limits = new Set<PoolLimit>();
  private clock: Pick<Clock, 'setTimer'> | undefined;
  private timer: Timer | undefined;

  /** Returns a block of at least `bytes`. Above 2 KiB, it is at most 25 % and {@link BLOCK_HEADROOM_BYTES} larger. */
  acquire(bytes: number): Buffer {
    const index = classOf(bytes);
    const sizeClass = this.classes[index];
    const block = sizeClass?.spare.pop();
    if (sizeClass === undefined || block === undefined) return Buffer.allocUnsafeSlow(blockBytesOf(index));
    sizeClass.unusedCount = Math.min(sizeClass.unusedCount, sizeClass.spare.length);
    this.spareBytes -= block.length;
    return block;
  }

  /** Keeps a block for later, unless the pool is full. A buffer that does not have the size of a block is ignored. */
  release(block: Buffer): void {
    const { length } = block;
    const index = classOf(length);
    if (length !== blockBytesOf(index) || this.spareBytes + length > this.spareBytesMax) return;
    this.classes[index] ??= { spare: [], unusedCount: 0 };
    this.classes[index].spare.push(block);
    this.spareBytes += length;
    if (this.timer === undefined) this.scheduleTrim();
  }

  /** From now on, the pool drops the blocks that it has not needed for a few seconds. */
  trimWith(clock: Pick<Clock, 'setTimer'>): void {
    this.clock = clock;
  }

  /**
   * Registers a node, and returns the function that ends the registration. The pool keeps as much as its largest node allows.
   */
  join(node: PoolLimit): () => void {
    this.limits.add(node);
    this.onLimitsChanged();
    return () => {
      if (this.limits.delete(node)) this.onLimitsChanged();
    };
  }

  private onLimitsChanged(): void {
    const limits = [...this.limits].map(({ spareBytesMax }) => spareBytesMax);
    this.spareBytesMax = limits.length === 0 ? SPARE_BYTES_DEFAULT : Math.max(...limits);
    this.timer?.cancel();
    this.timer = undefined;
    this.classes.fill(undefined);
    this.spareBytes = 0;
  }

  private scheduleTrim(): void {
    this.timer = this.clock?.setTimer(TRIM_INTERVAL_MS, () => this.trim(), { unref: true });
  }

  private trim(): void {
    this.timer = undefined;
    for (const sizeClass of this.classes) {
      if (sizeClass === undefined) continue;
      for (const block of sizeClass.spare.splice(0, sizeClass.unusedCount)) this.spareBytes -= block.length;
      sizeClass.unusedCount = sizeClass.spare.length;
    }
    if (this.spareBytes > 0) this.scheduleTrim();
  }
}

interface PoolLimit {
  readonly spareBytesMax: number;
}

/** The spare blocks of one size. */
interface SizeClass {
  /** A stack, so that the blocks that are not needed stay at the bottom. */
  readonly spare: Buffer[];
  /** How many of them have not been used since the last trim. */
  unusedCount: number;
}

/** Each block has this much space beyond a round size, for the headers of a message that has that size. */
export const BLOCK_HEADROOM_BYTES = 256;
/** The round sizes are 2 KiB, 2.5 KiB, 3 KiB, 3.5 KiB, 4 KiB, 5 KiB and so on: four for each power of two. */
const SMALLEST_BITS = 11;
const CLASS_COUNT = 4 * (32 - SMALLEST_BITS) + 1;
/** The limit without a node, as in a runner or a program with a bare endpoint. */
const SPARE_BYTES_DEFAULT = 32 * 1024 * 1024;
const TRIM_INTERVAL_MS = 2_000;

/** The index of the smallest size that holds `bytes`. */
function classOf(bytes: number): number {
  const last = bytes - BLOCK_HEADROOM_BYTES - 1;
  if (last < 1 << SMALLEST_BITS) return 0;
  const bits = 31 - Math.clz32(last);
  const quarter = (last >>> (bits - 2)) & 3;
  return 4 * (bits - SMALLEST_BITS) + quarter + 1;
}

function blockBytesOf(index: number): number {
  const quarterBytes = 1 << (SMALLEST_BITS - 2 + (index >> 2));
  return (4 + (index & 3)) * quarterBytes + BLOCK_HEADROOM_BYTES;
}

/** The pool of this thread. `src/system/clock.ts` gives it a clock. */
export const blocks = new BlockPool();
