import { expect } from 'chai';
import { expose } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateActors } from './simulate.js';

describe('the simulation detects actors that', () => {
  for (const { name, seeds, install } of MUTANTS) {
    it(name, async () => {
      const restore = install();
      const { seed, error } = await expose(`actors: ${name}`, seeds, simulateActors).finally(restore);
      expect(error).to.match(/is not linearizable|a stream of/);
      await simulateActors(seed); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
