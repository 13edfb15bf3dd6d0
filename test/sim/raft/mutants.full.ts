import { expose, seedsUpTo } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { SafetyViolation } from './sim-checks.js';
import { simulate } from './simulate.js';

/** A simulation that finds nothing proves nothing, so it must detect each of these bugs. */
describe('the raft simulation detects a member that', () => {
  for (const { name, faults, rules, isStandstill = false } of MUTANTS) {
    it(name, async () => {
      const found = await expose(`raft: ${name}`, seedsUpTo(200), (seed) =>
        simulate({ seed, ...(faults && { faults }), ...(rules && { rules }) }).catch((error: unknown) => {
          if (isStandstill || error instanceof SafetyViolation) throw error;
        }),
      );
      await simulate({ seed: found.seed }); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
