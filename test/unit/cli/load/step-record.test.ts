import { expect } from 'chai';
import { StepRecord } from '../../../../src/cli/load/step-record.js';

const baselineMs = { p50: 10, p90: 10, p99: 10, p999: 10, max: 10 };
const recovery = { ratePerSecond: 20, durationMs: 4_000, baselineMs };
const PLAN = { ratePerSecond: 100, warmupMs: 1_000, measureMs: 1_000, timeoutMs: 500, recovery };

function recoveryOf(latencyAt: (sinceMs: number) => number): number | null | undefined {
  const record = new StepRecord(PLAN);
  for (let sinceMs = 0; sinceMs < 4_000; sinceMs += 50) {
    const dueMs = 2_000 + sinceMs;
    record.add({ dueMs, endMs: dueMs + latencyAt(sinceMs), outcome: 'successful' });
  }
  return record.result().recoveryMs;
}

describe('a step of a load sweep', () => {
  it('counts only the successes that end within the measurement', () => {
    const record = new StepRecord(PLAN);
    for (const dueMs of [800, 1_500, 1_950]) record.add({ dueMs, endMs: dueMs + 100, outcome: 'successful' });
    expect(record.result().perSecond.successful).to.equal(1);
  });

  it('counts a late reply as timed out, also after the measurement', () => {
    const record = new StepRecord(PLAN);
    record.add({ dueMs: 1_900, endMs: 2_500, outcome: 'successful' });
    expect(record.result().perSecond).to.include({ successful: 0, timedOut: 1 });
    expect(record.result().failureLatencyMs?.p50).to.be.closeTo(600, 1);
  });

  it('has recovered when calls are as fast as before', () => {
    expect(recoveryOf((sinceMs) => (sinceMs < 700 ? 100 : 10))).to.equal(750);
  });

  it('takes one failed call for a relapse, but not one slow call', () => {
    expect(recoveryOf((sinceMs) => (sinceMs === 2_000 ? 600 : 10))).to.equal(2_250);
    expect(recoveryOf((sinceMs) => (sinceMs === 2_000 ? 100 : 10))).to.equal(0);
  });

  it('has not recovered if only the last moments are healthy', () => {
    expect(recoveryOf((sinceMs) => (sinceMs < 3_500 ? 100 : 10))).to.equal(null);
  });
});
