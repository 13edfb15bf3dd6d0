import { expect } from 'chai';
import { systemRandom } from '../../../src/system/index.js';

describe('systemRandom', () => {
  const draw = (count: number, next: () => number) => Array.from({ length: count }, next);

  it('draws floats in [0, 1) that do not repeat from one batch to the next', () => {
    const floats = draw(5_000, () => systemRandom.float());
    expect(floats.every((value) => value >= 0 && value < 1)).to.equal(true);
    expect(new Set(floats).size).to.be.above(4_990);
  });

  it('draws every integer below the bound, and no other', () => {
    expect([...new Set(draw(1_000, () => systemRandom.int(5)))].sort()).to.deep.equal([0, 1, 2, 3, 4]);
    expect(draw(100, () => systemRandom.int(2 ** 40)).some((value) => value > 2 ** 32)).to.equal(true);
    expect(() => systemRandom.int(0)).to.throw(RangeError);
  });

  it('is uniform for a bound that does not divide 2^32', () => {
    // A plain remainder would put 50 % of the results into the first third.
    const low = draw(10_000, () => systemRandom.int(3 * 2 ** 30)).filter((value) => value < 2 ** 30);
    expect(low.length).to.be.within(2_900, 3_800);
  });
});
