import { expose } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateActors } from './simulate.js';

describe('the simulation detects actors that', () => {
  /** Mutants share seeds, each of which has to pass only once without a mutation. */
  const passed = new Set<string>();

  for (const { seeds, simulate = simulateActors, ...mutant } of MUTANTS) {
    it(mutant.name, async () => {
      const seed = await expose('actors', mutant, seeds, simulate);
      if (!passed.has(`${simulate.name} ${seed}`)) await simulate(seed);
      passed.add(`${simulate.name} ${seed}`);
    }).timeout(0);
  }
});
