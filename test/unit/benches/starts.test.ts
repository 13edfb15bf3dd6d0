import { expect } from 'chai';
import { rowsOfStarts } from '../../../benches/harness/starts.js';

describe('benchmarks: several starts', () => {
  const row = (metric: string, value: number) => ({ suite: 's', case: 'c', system: 'x', metric, value, unit: '' });

  it('give the median of each figure, and the rate of each start', () => {
    const rows = rowsOfStarts(
      [1, 9, 2].map((value) => [row('rate', value), row('p99', 10 * value)]),
      'rate',
    );
    expect(rows.map((each) => `${each.case} ${each.metric} ${each.value}`)).to.deep.equal([
      'c rate 2',
      'c p99 20',
      'c#1 rate 1',
      'c#2 rate 9',
      'c#3 rate 2',
    ]);
  });

  it('do not take the confidence interval of the first start for that of all starts', () => {
    const starts = [1, 9].map((value) => [{ ...row('rate', value), low: value, high: value, samples: 6 }]);
    expect(rowsOfStarts(starts, 'rate')[0]).to.deep.equal({ ...row('rate', 5), min: 1, max: 9 });
  });

  it('leave the rows of a single start as they are', () => {
    expect(rowsOfStarts([[row('rate', 1)]], 'rate')).to.deep.equal([row('rate', 1)]);
  });
});
