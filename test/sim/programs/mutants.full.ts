import { expect } from 'chai';
import { expose, seedsUpTo } from '../mutant-seeds.js';
import { INVARIANTS } from './invariants.js';
import { MUTANTS } from './mutants.js';
import { headingOf, simulateProgram } from './simulate.js';

describe('the simulation of generated programs', () => {
  it('has a mutant for each invariant', () => {
    const unproven = INVARIANTS.filter(({ name }) => !MUTANTS.some(({ breaks }) => breaks.test(headingOf(name))));
    expect(unproven.map(({ name }) => name)).to.deep.equal([]);
  });

  for (const { kinds, ...mutant } of MUTANTS) {
    it(`detects a cluster that ${mutant.name}`, async () => {
      const simulate = (seed: number) => simulateProgram(seed, { kinds });
      const seed = await expose('programs', mutant, seedsUpTo(50), simulate);
      await simulate(seed); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
