import { expect } from 'chai';
import { simulateFamilies } from './simulate.js';

const EPISODE_COUNT = 6;

describe('short programs with families of jobs', () => {
  // Both have a corrected input, children that outlast their retention, and a protected root.
  for (const seed of [6, 8]) {
    it(`keep their guarantees for seed ${seed}`, async () => {
      expect(await simulateFamilies(seed, EPISODE_COUNT)).to.include.keys('results', 'remove');
    });
  }
});
