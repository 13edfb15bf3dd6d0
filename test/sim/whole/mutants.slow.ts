import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { runSeeds } from '../seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateWhole } from './simulate.js';

const SEEDS_MAX = 300;

describe('the simulation of whole clusters detects a cluster that', () => {
  const program = fileURLToPath(new URL('./batch.js', import.meta.url));
  for (const { name } of MUTANTS) {
    it(name, async () => {
      const failed = await runSeeds({ program, first: 1, count: SEEDS_MAX, settings: [name] });
      expect(failed, `none of ${SEEDS_MAX} seeds has failed`).to.not.equal(undefined);
      await simulateWhole({ seed: failed!.seed }); // Without the mutation, the same seed has to pass.
    }).timeout(0);
  }
});
