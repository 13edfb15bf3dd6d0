import { expect } from 'chai';
import { MUTANTS } from './mutants.js';
import { SafetyViolation } from './sim-checks.js';
import { simulate } from './simulate.js';

const SEEDS_MAX = 200;

/** A simulation that finds nothing proves nothing, so it must detect each of these bugs quickly. */
describe('the raft simulation', () => {
  for (const mutant of MUTANTS) {
    it(`catches a member that ${mutant.name} within ${SEEDS_MAX} seeds`, async function () {
      this.timeout(240_000);
      expect(await firstCaught(mutant)).to.be.within(1, SEEDS_MAX);
    });
  }
});

/** The first seed whose run fails as expected. */
async function firstCaught({ faults, rules, isStandstill = false }: (typeof MUTANTS)[number]): Promise<number> {
  for (let seed = 1; seed <= SEEDS_MAX; seed += 1) {
    try {
      await simulate({ seed, ...(faults && { faults }), ...(rules && { rules }) });
    } catch (error) {
      if (isStandstill || error instanceof SafetyViolation) return seed;
    }
  }
  return Number.POSITIVE_INFINITY;
}
