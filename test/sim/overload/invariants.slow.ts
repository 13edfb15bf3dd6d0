import { KINDS } from './loaded-cluster.js';
import { simulateOverload } from './simulate.js';

describe('the invariants of an overload', () => {
  for (const kind of KINDS) {
    it(`hold for a method of kind ${kind}`, () =>
      simulateOverload(1, { kind, load: 3, workers: 1, clients: 1, hasKeys: false }));
  }
});
