import { expose, seedsUpTo } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulate } from './simulate.js';

/** A simulation that finds nothing proves nothing, so it must detect each of these bugs. */
describe('the raft simulation detects a member that', () => {
  for (const { name, breaks, install = () => () => undefined, ...options } of MUTANTS) {
    it(name, async () => {
      // Most bugs are options of the simulation, and have nothing to install.
      const mutant = { name, breaks, install };
      const found = await expose('raft', mutant, seedsUpTo(200), (seed) => simulate({ seed, ...options }));
      await simulate({ seed: found }); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
