import { expose, seedsUpTo } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateWhole } from './simulate.js';

describe('the simulation of whole clusters detects a cluster that', () => {
  for (const mutant of MUTANTS) {
    it(mutant.name, async () => {
      const simulate = (seed: number) => simulateWhole({ seed });
      const seed = await expose('clusters', mutant, seedsUpTo(300), simulate);
      await simulate(seed); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
