import { expect } from 'chai';
import { buildHistory, type ProcessHistory } from '../../../src/dashboard/build-history.js';

const BYTES = ['controlBytes', 'dataBytes', 'bulkBytes'];
const NAMES = ['control', 'data', 'bulk', 'failed', 'p50Ms', 'p99Ms', 'load', 'delayMs', ...BYTES];

function worker(id: string, values: readonly number[], ageMs: number, answeredMs = 100_000): ProcessHistory {
  const columns = Object.fromEntries(NAMES.map((name) => [name, values]));
  const history = { stepMs: 15_000, ageMs, ...columns } as ProcessHistory['history'];
  return { key: id, id, role: 'worker', history, answeredMs };
}

describe('the last hour of a cluster', () => {
  it('puts values with the same timestamp into the same step', () => {
    const long = worker('w1', [15, 30, 45], 1_000);
    const young = worker('w2', [60], 1_000);
    const silent = worker('w3', [75, 90], 1_000, 84_000);
    const { steps, classes, workers } = buildHistory([long, young, silent], 100_000, 0);
    expect(steps).to.equal(3);
    expect(workers.w1?.callsPerS).to.deep.equal([2, 4, 6]);
    expect(workers.w2?.callsPerS).to.deep.equal([null, null, 8]);
    expect(workers.w3?.callsPerS).to.deep.equal([10, 12, null]);
    expect(classes.data).to.deep.equal([6, 8, 7]);
  });

  it('shows the processes of a restarted worker in the same columns, and in the sums', () => {
    const { classes, workers } = buildHistory(
      [worker('w1', [15, 30], 1_000, 70_000), worker('w1', [60], 1_000)],
      100_000,
      0,
    );
    expect(workers.w1?.callsPerS).to.deep.equal([2, 4, null, 8]);
    expect(classes.data).to.deep.equal([1, 2, 0, 4]);
  });

  it('labels the last values with the time at which they were measured', () => {
    const { endMs, workers } = buildHistory(
      [worker('w1', [1], 14_000), worker('w2', [1], 3_000, 99_000)],
      100_000,
      500_000,
    );
    expect([workers.w1?.endMs, workers.w2?.endMs, endMs]).to.deep.equal([486_000, 496_000, 496_000]);
  });

  it('includes a node in the last sum although its next step has ended since it was polled', () => {
    const answers = [worker('w1', [15, 15], 1_000), worker('w2', [15, 15], 14_500, 98_000)];
    expect(buildHistory(answers, 100_000, 0).classes.data).to.deep.equal([2, 2]);
  });

  it('has no latency for a step without calls', () => {
    const { p99Ms, callsPerS } = buildHistory([worker('w1', [15, 0], 0)], 100_000, 0).workers.w1 ?? {};
    expect({ p99Ms, callsPerS }).to.deep.equal({ p99Ms: [15, null], callsPerS: [2, 0] });
  });

  it('has no steps before the first figures', () => {
    expect(buildHistory([], 0, 0)).to.include({ steps: 0 });
  });
});
