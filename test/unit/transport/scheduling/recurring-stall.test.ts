import { expect } from 'chai';
import { RecurringStall } from '../../../../src/transport/scheduling/recurring-stall.js';

/** The estimate after each tick of a 4 ms timer that is late by the given times. */
function estimatesMs(stallsMs: readonly number[]): number[] {
  const stall = new RecurringStall();
  let nowMs = 0;
  return stallsMs.map((stallMs) => {
    nowMs += 4 + stallMs;
    stall.record(nowMs, stallMs);
    return stall.ms;
  });
}

const ticks = (count: number, stallMs: number) => new Array<number>(count).fill(stallMs);

describe('the recurring stall of a process', () => {
  it('ignores occasional stalls', () => {
    expect(Math.max(...estimatesMs([80, ...ticks(150, 0), 3_000, 80, ...ticks(150, 0)]))).to.equal(0);
  });

  it('follows constant stalls beyond 5 ms, up to 100 ms', () => {
    expect(estimatesMs(ticks(20, 30)).at(-1)).to.equal(25);
    expect(estimatesMs(ticks(20, 900)).at(-1)).to.equal(100);
  });

  it('is forgotten 400 ms after the last stall', () => {
    expect(estimatesMs([...ticks(20, 30), ...ticks(100, 0)]).at(-1)).to.equal(0);
  });
});
