import { expect } from 'chai';
import { violationOf } from '../mutation.js';
import { OVERLOAD_MUTANTS } from './mutants.js';
import { simulateOverload } from './simulate.js';

/** For more or different seeds: `OVERLOAD_SEEDS=200 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.OVERLOAD_SEEDS ?? 16);

describe('the simulation of an overload', () => {
  for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
    it(`keeps its invariants for seed ${seed}`, () => simulateOverload(seed));
  }

  for (const { kind, ...mutant } of OVERLOAD_MUTANTS) {
    it(`detects a cluster that ${mutant.name}`, async () => {
      const simulate = () => simulateOverload(1, { kind, load: 10, workers: 1, clients: 1, hasKeys: false });
      expect(await violationOf(mutant, simulate)).to.match(mutant.breaks);
    });
  }
});
