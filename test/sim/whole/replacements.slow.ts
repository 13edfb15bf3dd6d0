import { expect } from 'chai';
import { simulateReplacements } from './replacements.js';

/** For more or different seeds: `SEEDS=100 FIRST=5000`. */
const FIRST = Number(process.env.FIRST ?? 1);
const SEEDS = Number(process.env.SEEDS ?? 1);

describe('directors that are down for a long time, in virtual time', () => {
  it(`are replaced by waiting learners, and wait themselves when they return, from seed ${FIRST} on`, async () => {
    for (let seed = FIRST; seed < FIRST + SEEDS; seed += 1) {
      const { gone, voters, writes } = await simulateReplacements(seed, 4).catch((error: Error) => {
        throw new Error(`seed ${seed}: ${error.message}`, { cause: error });
      });
      expect(gone).to.have.lengthOf(4);
      expect(voters).to.have.lengthOf(3);
      expect(writes).to.be.above(100);
    }
  }).timeout(0);
});
