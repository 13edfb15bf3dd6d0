import { expect } from 'chai';
import * as fc from 'fast-check';
import { BLOCK_HEADROOM_BYTES, BlockPool } from '../../../../src/base/bytes/block-pool.js';

const KiB = 1024;
const MiB = 1024 * KiB;

/** A clock whose one timer the test fires. */
function manualClock() {
  let pending: (() => void) | undefined;
  return {
    get hasTimer() {
      return pending !== undefined;
    },
    setTimer(_ms: number, fire: () => void) {
      expect(pending, 'a second timer').to.equal(undefined);
      pending = fire;
      return {
        cancel: () => {
          pending = undefined;
        },
      };
    },
    fire() {
      const fire = pending;
      pending = undefined;
      fire?.();
    },
  };
}

function use(pool: BlockPool, count: number, bytes: number): Buffer[] {
  const used = Array.from({ length: count }, () => pool.acquire(bytes));
  for (const block of used) pool.release(block);
  return used;
}

describe('base: the pool of blocks', () => {
  it('returns a block that fits, wastes at most 25 %, and is reused for its own size', async () => {
    const nearRound = fc
      .tuple(fc.integer({ min: 4, max: 7 }), fc.integer({ min: 9, max: 21 }), fc.integer({ min: 255, max: 257 }))
      .map(([quarters, bits, extra]) => quarters * 2 ** bits + extra);
    await fc.assert(
      fc.property(fc.oneof(fc.integer({ min: 2 * KiB, max: 16 * MiB }), nearRound), (bytes) => {
        const pool = new BlockPool();
        const block = pool.acquire(bytes);
        expect(block.length).to.be.within(bytes, 1.25 * bytes + BLOCK_HEADROOM_BYTES);
        pool.release(block);
        expect(pool.acquire(block.length) === block).to.equal(true);
      }),
      { numRuns: 500 },
    );
  });

  it('has space for the headers of a message with a round size', () => {
    expect(new BlockPool().acquire(MiB + 100).length).to.equal(MiB + BLOCK_HEADROOM_BYTES);
  });

  it('gives a block to one owner at a time', () => {
    const pool = new BlockPool();
    use(pool, 2, MiB);
    expect(new Set(Array.from({ length: 3 }, () => pool.acquire(MiB))).size).to.equal(3);
    expect(pool.spareBytes).to.equal(0);
  });

  it('ignores a buffer of another size', () => {
    const pool = new BlockPool();
    for (const bytes of [0, KiB, 5_000, MiB]) pool.release(Buffer.alloc(bytes));
    expect(pool.spareBytes).to.equal(0);
  });

  it('has one limit for all sizes, which is that of the largest node', () => {
    const pool = new BlockPool();
    pool.join({ spareBytesMax: 3 * MiB });
    const leave = pool.join({ spareBytesMax: 6 * MiB });
    use(pool, 4, MiB);
    use(pool, 100, 64 * KiB);
    expect(pool.spareBytes).to.be.within(6 * MiB - 65 * KiB, 6 * MiB);
    leave();
    use(pool, 10, MiB);
    expect(pool.spareBytes).to.be.within(2 * MiB, 3 * MiB);
  });

  it('shrinks to the blocks that are still needed, and needs no timer when it is empty', () => {
    const pool = new BlockPool();
    const clock = manualClock();
    pool.trimWith(clock);
    pool.join({ spareBytesMax: 100 * MiB });
    const [block] = use(pool, 32, MiB) as [Buffer];
    clock.fire();
    expect(pool.spareBytes).to.equal(32 * block.length);
    use(pool, 2, MiB);
    clock.fire();
    expect(pool.spareBytes).to.equal(2 * block.length);
    clock.fire();
    expect([pool.spareBytes, clock.hasTimer]).to.deep.equal([0, false]);
  });

  it('shrinks also without a node, as in a runner', () => {
    const pool = new BlockPool();
    const clock = manualClock();
    pool.trimWith(clock);
    use(pool, 64, MiB);
    expect(pool.spareBytes).to.be.within(30 * MiB, 32 * MiB);
    clock.fire();
    clock.fire();
    expect(pool.spareBytes).to.equal(0);
  });

  it('keeps no block and no timer of a node that has left', () => {
    const pool = new BlockPool();
    const clock = manualClock();
    pool.trimWith(clock);
    const leave = pool.join({ spareBytesMax: 100 * MiB });
    use(pool, 2, MiB);
    expect(clock.hasTimer).to.equal(true);
    leave();
    expect([pool.spareBytes, clock.hasTimer]).to.deep.equal([0, false]);
  });
});
