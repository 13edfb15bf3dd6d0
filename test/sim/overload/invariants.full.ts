import { expect } from 'chai';
import { violationOf } from '../mutation.js';
import { simulateTenants } from '../tenants/simulate.js';
import { OVERLOAD_MUTANTS, TENANT_MUTANTS } from './mutants.js';
import { simulateOverload } from './simulate.js';

/** For more or different seeds: `OVERLOAD_SEEDS=200 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.OVERLOAD_SEEDS ?? 16);

describe('the simulation of an overload', () => {
  for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
    it(`keeps its invariants for seed ${seed}`, () => simulateOverload(seed));
  }

  for (const { kind, hasKeys = false, ...mutant } of OVERLOAD_MUTANTS) {
    it(`detects a cluster that ${mutant.name}`, async () => {
      const simulate = () => simulateOverload(1, { kind, load: 10, workers: 1, clients: 1, hasKeys });
      expect(await violationOf(mutant, simulate)).to.match(mutant.breaks);
    });
  }
});

describe('the simulation of a light tenant alongside heavy ones', () => {
  for (let seed = FIRST; seed < FIRST + 2 * SEEDS; seed += 1) {
    it(`keeps its invariants for seed ${seed}`, () => simulateTenants(seed));
  }

  for (const { program, ...mutant } of TENANT_MUTANTS) {
    it(`detects a cluster that ${mutant.name}`, async () => {
      await simulateTenants(1, program);
      expect(await violationOf(mutant, () => simulateTenants(1, program))).to.match(mutant.breaks);
    });
  }
});
