import { expect } from 'chai';
import type { Sample } from './measuring.js';
import { type Conditions, judge, MEASURES } from './verdict.js';

describe('the verdict of a soak test', () => {
  const STEADY = {
    memoryBytes: 120e6,
    heapBytes: 15e6,
    bufferBytes: 5e6,
    handles: 30,
    timers: 30,
    logBytes: 1e6,
    diskBytes: 2e6,
  };

  function faultsOf(
    changeAt: (second: number) => Partial<Sample>,
    seconds = 240,
    conditions?: Conditions,
  ): readonly string[] {
    const samples = Array.from({ length: seconds }, (_, second) => ({
      ...STEADY,
      atMs: second * 1_000,
      snapshotIndex: Math.floor(second / 10),
      ...changeAt(second),
    }));
    return judge('d1', samples, conditions).faults;
  }

  it('ignores growth during the warm-up', () => {
    expect(faultsOf((second) => ({ heapBytes: Math.min(second, 80) * 200_000 }))).to.deep.equal([]);
  });

  it('does not take the end of a dip in the buffers for growth', () => {
    const bufferBytesAt = (second: number) => (second > 70 && second < 150 ? 3e6 : 5.5e6);
    expect(faultsOf((second) => ({ bufferBytes: bufferBytesAt(second) }))).to.deep.equal([]);
  });

  it('names the process and the measure that grows', () => {
    for (const measure of MEASURES) {
      const faults = faultsOf((second) => ({ [measure]: STEADY[measure] * (1 + second / 240) }));
      expect(faults).to.have.length(1);
      expect(faults[0]).to.include(`d1: ${measure} grows`);
    }
  });

  it('accepts a step when the first connections are replaced, but no growth before or after it', () => {
    const conditions = { replacement: { fromMs: 3_240_000, toMs: 3_600_000 } };
    const faults = (extraAt: (second: number) => number) =>
      faultsOf((second) => ({ timers: 30 + extraAt(second) }), 4_500, conditions);
    expect(faults((second) => (second > 3_400 ? 20 : 0))).to.deep.equal([]);
    expect(faults((second) => Math.min(second, 3_240) / 100)).to.have.length(1);
    expect(faults((second) => Math.max(0, second - 3_600) / 30)).to.have.length(1);
  });

  it('fails with too few snapshots after the warm-up', () => {
    const faults = faultsOf((second) => ({ snapshotIndex: Math.min(second, 84) }));
    expect(faults).to.deep.equal(['d1: only 4 of 5 snapshots after the warm-up']);
  });

  it('fails for a process without samples', () => {
    expect(faultsOf(() => ({}), 0)).to.deep.equal(['d1: only 0 samples']);
  });
});
