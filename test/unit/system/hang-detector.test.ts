import { expect } from 'chai';
import { HangDetector } from '../../../src/system/hang-detector.js';

const STALL_MS = 10_000;

describe('HangDetector', () => {
  /**
   * Checks once per second from 1 to `seconds`, and returns the second in which it judged the thread stuck. The process
   * uses `cores` cores.
   */
  function stuckAt(beatAt: (second: number) => number, cores = 1, seconds = 400): number | undefined {
    const judge = new HangDetector(STALL_MS, { atMs: 0, cpuMs: 0 });
    for (let second = 1; second <= seconds; second += 1) {
      const atMs = second * 1_000;
      if (judge.check(beatAt(second), { atMs, cpuMs: atMs * cores })) return second;
    }
    return undefined;
  }

  it('finds a thread stuck that runs for the stall time without a heartbeat', () => {
    expect(stuckAt((second) => Math.min(second, 20))).to.equal(30);
  });

  it('finds a thread stuck that never had a heartbeat', () => {
    expect(stuckAt(() => 0)).to.equal(10);
  });

  it('leaves a thread alone that beats now and then', () => {
    expect(stuckAt((second) => Math.floor(second / 9))).to.equal(undefined);
  });

  it('does not count time in which the thread waits for a core', () => {
    expect(stuckAt((second) => Math.floor(second / 100), 0.05)).to.equal(undefined);
    expect(
      stuckAt(() => 0, 0.05),
      'but an endless loop is found there too',
    ).to.equal(200);
  });

  it('does not mistake the CPU time of other threads for that of the watched one', () => {
    expect(stuckAt(() => 0, 8)).to.equal(10);
  });

  it('does not count time in which the process was stopped', () => {
    const judge = new HangDetector(STALL_MS, { atMs: 0, cpuMs: 0 });
    expect(judge.check(0, { atMs: 1_000, cpuMs: 1_000 })).to.equal(false);
    expect(judge.check(0, { atMs: 3_600_000, cpuMs: 1_001 })).to.equal(false);
    expect(judge.check(0, { atMs: 3_601_000, cpuMs: 2_001 })).to.equal(false);
  });

  it('understands a counter that wraps around', () => {
    expect(stuckAt((second) => (2 ** 31 - 5 + second) | 0)).to.equal(undefined);
  });
});
