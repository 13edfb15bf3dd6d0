import { expect } from 'chai';
import { sample } from '../../support/sample.js';

describe('a sample of variants', () => {
  const variants = ['npm', 'pnpm', 'yarn'];

  it('has all variants without a seed', () => {
    expect(sample(variants, '')).to.deep.equal(variants);
  });

  it('has one variant with a seed, and consecutive seeds reach each', () => {
    const chosen = variants.map((_, index) => sample(variants, String(123_456_789 + index)));
    expect(chosen).to.have.deep.members(variants.map((variant) => [variant]));
  });

  it('rejects a seed that would choose no variant', () => {
    for (const seed of ['random', '-1', '1.5']) expect(() => sample(variants, seed), seed).to.throw('SAMPLE_SEED');
  });
});
