import { expect } from 'chai';
import { processHealth } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { reportContention } from './contention.js';

async function factorAfter(clock: SimulatedClock, seconds: number): Promise<number> {
  for (let second = 0; second < seconds; second += 1) {
    processHealth(clock).scale(1);
    await clock.advance(1_000);
  }
  return processHealth(clock).starvationFactor;
}

describe('the starvation factor', () => {
  const cases = [
    ['on a machine that is merely busy', 3, 0.2, 1],
    ['in a process that hardly runs', 10, 0.001, 1],
    ['behind 6 other threads', 6, 0.02, 3],
    ['at most', 90, 0.01, 8],
  ] as const;
  for (const [where, ratio, share, factor] of cases) {
    it(`is ${factor} ${where}`, async () => {
      const clock = new SimulatedClock();
      reportContention(clock, ratio, share);
      expect(await factorAfter(clock, 10)).to.be.closeTo(factor, 0.001);
    });
  }

  it('is 1 if the system reports nothing', async () => {
    const clock = Object.assign(new SimulatedClock(), { schedulerTimes: () => undefined });
    expect(await factorAfter(clock, 3)).to.equal(1);
  });

  it('rises within seconds, and takes about 30 s to return', async () => {
    const clock = new SimulatedClock();
    const contention = reportContention(clock, 0);
    expect(await factorAfter(clock, 60)).to.equal(1);
    contention.ratio = 20;
    expect(await factorAfter(clock, 3)).to.equal(8);
    contention.ratio = 0;
    expect(await factorAfter(clock, 10)).to.be.closeTo(4, 0.5);
    expect(await factorAfter(clock, 22)).to.equal(1);
  });
});
