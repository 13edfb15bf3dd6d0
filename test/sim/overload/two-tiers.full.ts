import { sample } from '../../support/sample.js';
import { BACK_TIERS, expectCapacityKept, FRONT_TIERS } from './two-tiers.js';

const FRONTS = Object.keys(FRONT_TIERS) as (keyof typeof FRONT_TIERS)[];
const LOADS = [1.5, 3, 10];

describe('each kind of service that calls each kind of overloaded service', () => {
  for (const front of FRONTS) {
    for (const back of BACK_TIERS) {
      for (const load of sample(LOADS)) {
        it(`${front} before ${back} keeps its capacity at ${load} times the load`, () =>
          expectCapacityKept(front, back, load));
      }
    }
  }
});
