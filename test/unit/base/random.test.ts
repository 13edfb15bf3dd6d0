import { expect } from 'chai';
import * as fc from 'fast-check';
import { Prng } from '../../../src/base/index.js';

function draw(prng: Prng, count: number): number[] {
  return Array.from({ length: count }, () => prng.next());
}

describe('base: seeded generator', () => {
  it('gives the numbers of the authors’ xoshiro128** from the state 1, 2, 3, 4', () => {
    const prng = new Prng('any');
    (prng as unknown as { state: Uint32Array }).state.set([1, 2, 3, 4]);
    expect(draw(prng, 10)).to.deep.equal([
      11520, 0, 5927040, 70819200, 2031721883, 1637235492, 1287239034, 3734860849, 3729100597, 4258142804,
    ]);
  });

  it('gives the same numbers for the same seed on every run', () => {
    expect(draw(new Prng(42), 3)).to.deep.equal(draw(new Prng('42'), 3));
    expect(draw(new Prng(42), 3)).to.deep.equal(FIRST_OF_42);
  });

  it('gives different numbers for neighbouring seeds', () => {
    const firsts = new Set(Array.from({ length: 10_000 }, (_, seed) => new Prng(seed).next()));
    expect(firsts.size).to.be.above(9_990);
  });

  it('stays below the bound for any bound up to 2^53', async () => {
    await fc.assert(
      fc.property(fc.string(), fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER }), (seed, bound) => {
        const drawn = new Prng(seed).int(bound);
        expect(Number.isSafeInteger(drawn)).to.equal(true);
        expect(drawn).to.be.within(0, bound - 1);
      }),
    );
    expect(new Prng(1).int(1)).to.equal(0);
    expect(new Prng(1).int(2 ** 53)).to.be.below(2 ** 53);
  });

  it('rejects a bound that is not a whole positive number', () => {
    for (const bound of [0, -1, 1.5, Number.NaN, 2 ** 54]) expect(() => new Prng(1).int(bound)).to.throw(/whole bound/);
  });

  it('draws every value below a bound equally often, also where 2^32 is not a multiple of it', () => {
    // With a remainder instead of a second draw, results below 2^30 would come twice as often as the others.
    const bound = 3 * 2 ** 30;
    const prng = new Prng('bias');
    let low = 0;
    for (let i = 0; i < 30_000; i += 1) if (prng.int(bound) < 2 ** 30) low += 1;
    expect(low).to.be.within(9_500, 10_500);
  });

  it('draws floats in [0, 1) around one half on average', () => {
    const prng = new Prng('floats');
    let sum = 0;
    for (let i = 0; i < 10_000; i += 1) {
      const drawn = prng.float();
      expect(drawn >= 0 && drawn < 1).to.equal(true);
      sum += drawn;
    }
    expect(sum / 10_000).to.be.within(0.48, 0.52);
  });

  it('treats a probability of 0 as never and 1 as always', () => {
    const prng = new Prng('chance');
    for (let i = 0; i < 100; i += 1) {
      expect(prng.chance(0)).to.equal(false);
      expect(prng.chance(1)).to.equal(true);
    }
  });

  it('gives as many bytes as asked for, each value about equally often', () => {
    expect(new Prng(1).bytes(0)).to.have.length(0);
    expect(new Prng(1).bytes(7)).to.have.length(7);
    const counts = new Array<number>(256).fill(0);
    for (const byte of new Prng('bytes').bytes(256 * 400)) counts[byte] = (counts[byte] ?? 0) + 1;
    expect(Math.min(...counts)).to.be.above(300);
    expect(Math.max(...counts)).to.be.below(500);
  });

  it('shuffles without losing an item, and reaches every order', async () => {
    await fc.assert(
      fc.property(fc.string(), fc.array(fc.integer()), (seed, items) => {
        const sorted = [...items].sort((a, b) => a - b);
        expect(new Prng(seed).shuffle([...items]).sort((a, b) => a - b)).to.deep.equal(sorted);
      }),
    );
    const prng = new Prng('orders');
    const counts = new Map<string, number>();
    for (let i = 0; i < 6_000; i += 1) {
      const order = prng.shuffle(['a', 'b', 'c']).join('');
      counts.set(order, (counts.get(order) ?? 0) + 1);
    }
    expect(counts.size).to.equal(6);
    for (const count of counts.values()) expect(count).to.be.within(850, 1_150);
  });

  it('forks by seed and name, whatever was drawn before', () => {
    const fresh = new Prng(7);
    const used = new Prng(7);
    draw(used, 100);
    expect(draw(used.fork('network'), 4)).to.deep.equal(draw(fresh.fork('network'), 4));
    expect(draw(fresh.fork('disk'), 4)).to.not.deep.equal(draw(fresh.fork('network'), 4));
    expect(fresh.fork('a').fork('b').seed).to.equal('7/a/b');
  });
});

/** Committed simulation seeds stay valid only as long as these do not change. */
const FIRST_OF_42 = [3366589010, 1931747168, 3279907360];
