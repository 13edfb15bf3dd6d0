import { simulateQueue } from './simulate.js';

describe('the invariants of the queue', () => {
  // These cover each kind of method with and without faults.
  for (let seed = 1; seed <= 8; seed += 1) it(`hold for seed ${seed}`, () => simulateQueue(seed));
});
