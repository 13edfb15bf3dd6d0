import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { isFlat, medians, peaks, trendOf } from './trend.js';

describe('the trend of a metric', () => {
  const points = (valueAt: (index: number) => number) =>
    Array.from({ length: 240 }, (_, index) => ({ atMs: 1_000 + index * 10_000, value: valueAt(index) }));
  const random = new Prng('trend');

  it('is the rise of the best-fit line', () => {
    expect(trendOf(points((index) => 50 + index)).rise).to.be.closeTo(239, 1e-6);
    expect(trendOf([{ atMs: 5, value: 7 }])).to.deep.equal({ mean: 7, rise: 0, error: 0 });
  });

  it('is not flat for a 5 % leak with noise', () => {
    const leaking = trendOf(points((index) => 1_000 + index * 0.3 + random.float() * 100));
    expect(isFlat(leaking)).to.equal(false);
  });

  it('is flat for a few timers that come and go, and not when one leaks every three minutes', () => {
    const timers = (perPoint: number) =>
      trendOf(medians(points((index) => 20 + random.int(9) + Math.floor(index * perPoint))));
    const flatOf = (perPoint: number) =>
      Array.from({ length: 200 }, () => timers(perPoint)).filter((one) => isFlat(one));
    expect(flatOf(0).length).to.be.above(190);
    expect(flatOf(1 / 20).length).to.equal(0);
  });

  it('ignores a short disturbance', () => {
    const disturbed = points((index) => (index > 231 ? 300 : 100));
    expect(isFlat(trendOf(disturbed))).to.equal(false);
    expect(medians(disturbed)).to.have.length(12);
    expect(isFlat(trendOf(medians(disturbed)))).to.equal(true);
  });

  it('of the peaks is flat when temporarily reclaimed memory returns, and not for a leak', () => {
    const dipped = points((index) => (index > 80 && index < 190 ? 110 : 142));
    const leaking = points((index) => (index > 80 && index < 120 ? 110 : 142) + index / 10);
    const flat = [dipped, leaking].map((series) => isFlat(trendOf(peaks(medians(series, 18)).slice(6))));
    expect(isFlat(trendOf(medians(dipped.slice(80))))).to.equal(false);
    expect(flat).to.deep.equal([true, false]);
  });

  it('is flat for noise, a sawtooth and a decline', () => {
    const noise = points(() => 1_000 + random.float() * 300);
    const saw = points((index) => 1_000 + (index % 12) * 100);
    const falling = points((index) => 1_000 - index);
    expect([noise, saw, falling].map((series) => isFlat(trendOf(series)))).to.deep.equal([true, true, true]);
  });
});
