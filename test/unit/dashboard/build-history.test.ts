import { expect } from 'chai';
import { buildHistory } from '../../../src/dashboard/build-history.js';
import type { NodeAnswer } from '../../../src/dashboard/node-answers.js';

const BYTES = ['controlBytes', 'dataBytes', 'bulkBytes'];
const NAMES = ['control', 'data', 'bulk', 'failed', 'p50Ms', 'p99Ms', 'load', 'delayMs', ...BYTES];

function worker(id: string, values: readonly number[], ageMs: number, answeredMs = 100_000): NodeAnswer {
  const columns = Object.fromEntries(NAMES.map((name) => [name, values]));
  const activity = { history: { stepMs: 15_000, ageMs, ...columns } };
  return { member: { id, role: 'worker' }, activity, answeredMs } as unknown as NodeAnswer;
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

  it('has no steps before the first figures', () => {
    expect(buildHistory([], 0, 0)).to.include({ steps: 0 });
  });
});
