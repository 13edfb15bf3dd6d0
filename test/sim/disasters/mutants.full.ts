import { expose, seedsUpTo } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateDisasters } from './simulate.js';

describe('the simulation of disasters detects a node that', () => {
  for (const mutant of MUTANTS) {
    it(mutant.name, async () => {
      const simulate = (seed: number) => simulateDisasters(seed, { kinds: mutant.kinds });
      const seed = await expose('disasters', mutant, seedsUpTo(60), simulate);
      await simulate(seed); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
