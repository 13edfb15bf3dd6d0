import { expose, seedsUpTo } from '../mutant-seeds.js';
import { QUEUE_MUTANTS, SHORT_CALL_MUTANTS, TENANT_MUTANTS } from './mutants.js';
import { simulateQueue, simulateShortCalls } from './simulate.js';
import { simulateTenants } from './simulate-tenants.js';

/** For more or different seeds: `QUEUE_SEEDS=1000 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.QUEUE_SEEDS ?? 20);

for (const [subject, simulate, mutants] of [
  ['the queue', simulateQueue, QUEUE_MUTANTS],
  ['short calls', simulateShortCalls, SHORT_CALL_MUTANTS],
  ['tenants', simulateTenants, TENANT_MUTANTS],
] as const) {
  describe(`the simulation of ${subject}`, () => {
    for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
      it(`keeps its invariants for seed ${seed}`, () => simulate(seed));
    }

    for (const mutant of mutants) {
      it(`detects a queue that ${mutant.name}`, async () => {
        await expose('queue', mutant, seedsUpTo(80), simulate);
      }).timeout(0);
    }
  });
}
