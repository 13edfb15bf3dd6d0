import { expect } from 'chai';
import { expose } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateActors } from './simulate.js';

describe('the simulation detects actors that', () => {
  /** Mutants share seeds, each of which has to pass only once without a mutation. */
  const passed = new Set<string>();

  for (const {
    name,
    seeds,
    install,
    simulate = simulateActors,
    violation = /is not linearizable|a stream of/,
  } of MUTANTS) {
    it(name, async () => {
      const restore = install();
      const { seed, error } = await expose(`actors: ${name}`, seeds, simulate).finally(restore);
      expect(error).to.match(violation);
      if (!passed.has(`${simulate.name} ${seed}`)) await simulate(seed);
      passed.add(`${simulate.name} ${seed}`);
    }).timeout(0);
  }
});
