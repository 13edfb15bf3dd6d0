import { expect } from 'chai';
import { summaryOf } from '../../../benches/harness/row.js';
import { needsRound } from '../../../benches/harness/spread.js';

describe('the confidence interval of a median', () => {
  it('has the ranks of the sign test at 95 %, and does not exist for fewer than 6 samples', () => {
    const ranksOf = (count: number) => {
      const { low, high } = summaryOf(Array.from({ length: count }, (_, index) => count - index));
      return [low, high];
    };
    expect([5, 6, 8, 9, 20, 100, 2_000].map(ranksOf)).to.deep.equal([
      [undefined, undefined],
      [1, 6],
      [1, 8],
      [2, 8],
      [6, 15],
      [40, 61],
      [956, 1_045],
    ]);
  });
});

describe('the rounds of a benchmark case', () => {
  const roundsOf = (values: readonly number[]) =>
    values.map((value) => [
      { metric: 'rps', value, unit: 'calls/s' },
      { metric: 'bytes', value: 7, unit: 'B' },
    ]);
  const steady = roundsOf([100, 101, 99, 100, 20, 102, 98, 100, 101, 99, 100, 100]);
  const noisy = roundsOf([60, 140, 70, 130, 80, 120, 90, 110, 100, 100, 75, 125]);
  const options = { rounds: 30, spreadPercent: 15 };

  it('continue until the first figure of every system is precise', () => {
    expect(needsRound(13, options, [steady, noisy])).to.equal(true);
    expect(needsRound(13, options, [steady, steady, []])).to.equal(false);
  });

  it('wait only for the figures that the suite names', () => {
    expect(needsRound(13, options, [noisy], ['bytes', 'absent'])).to.equal(false);
    expect(needsRound(13, options, [noisy], ['absent'])).to.equal(true);
    expect(needsRound(13, options, [noisy], ['bytes', 'rps'])).to.equal(true);
  });

  it('number at least 12 and at most --rounds', () => {
    expect(needsRound(12, options, [steady.slice(1)])).to.equal(true);
    expect(needsRound(31, options, [noisy])).to.equal(false);
  });

  it('all run without --spread', () => {
    expect(needsRound(30, { ...options, spreadPercent: undefined }, [steady])).to.equal(true);
  });
});
