import { expect } from 'chai';
import { BlockPools } from '../../../../src/base/index.js';

describe('base: block pools of several sizes', () => {
  const pools = () =>
    new BlockPools([
      [100, 1],
      [1_000, 2],
    ]);

  it('return the smallest block that fits the request', () => {
    const sizes = [1, 100, 101, 1_000, 1_001].map((bytes) => pools().acquire(bytes)?.length);
    expect(sizes).to.deep.equal([100, 100, 1_000, 1_000, undefined]);
  });

  it('reuse blocks, up to the limit for each size', () => {
    const given = pools();
    const blocks = Array.from({ length: 3 }, () => given.acquire(500) as Buffer);
    for (const block of blocks) given.release(block);
    const again = Array.from({ length: 3 }, () => given.acquire(500) as Buffer);
    expect(again.filter((block) => blocks.includes(block))).to.have.length(2);
  });

  it('return no block when the smallest one exceeds the allowed size', () => {
    expect(pools().acquire(101, 999)).to.equal(undefined);
    expect(pools().acquire(101, 1_000)?.length).to.equal(1_000);
  });

  it('do not accept blocks of another size', () => {
    const given = pools();
    for (const bytes of [50, 500, 5_000]) given.release(Buffer.alloc(bytes));
    expect(given.acquire(100)?.length).to.equal(100);
    expect(given.acquire(1_000)?.length).to.equal(1_000);
  });
});
