import { expose, seedsUpTo } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulatePartitions } from './simulate.js';

describe('the simulation detects partitions that', () => {
  /** Mutants share seeds, each of which has to pass only once without a mutation. */
  const passed = new Set<number>();

  for (const mutant of MUTANTS) {
    it(mutant.name, async () => {
      const seed = await expose('partitions', mutant, seedsUpTo(80), simulatePartitions);
      if (!passed.has(seed)) await simulatePartitions(seed);
      passed.add(seed);
    }).timeout(0);
  }
});
