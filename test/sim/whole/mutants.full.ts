import { expose, seedsUpTo } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateWhole } from './simulate.js';

describe('the simulation of whole clusters detects a cluster that', () => {
  for (const { name, install } of MUTANTS) {
    it(name, async () => {
      const restore = install();
      const found = await expose(`clusters: ${name}`, seedsUpTo(300), (seed) => simulateWhole({ seed })).finally(
        restore,
      );
      await simulateWhole({ seed: found.seed }); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
