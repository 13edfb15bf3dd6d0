import { expect } from 'chai';
import type { DisasterKind } from './disasters.js';
import { simulateDisasters } from './simulate.js';

/** Seed 3 grows its cluster from one director, and seed 7 cuts the path of a client. */
const RUNS: readonly (readonly [seed: number, histories: number, ...kinds: DisasterKind[]])[] = [
  [3, 2, 'wipe', 'recover'],
  [1, 1, 'reuse'],
  [2, 2, 'abandon'],
  [7, 1, 'cut'],
];

describe('simulated clients and workers that keep running', () => {
  for (const [seed, histories, ...kinds] of RUNS) {
    it(`keep their guarantees through ${kinds.join(' and ')} for seed ${seed}`, async () => {
      expect(await simulateDisasters(seed, { kinds })).to.include({ histories });
    }).timeout(0);
  }

  it('keep their guarantees when an in-memory director restarts, and behave identically in a second run', async () => {
    const run = () => simulateDisasters(1, { kinds: ['restart'] });
    const counts = await run();
    expect(counts).to.include({ histories: 2 });
    expect(await run()).to.deep.equal(counts);
  }).timeout(0);
});
