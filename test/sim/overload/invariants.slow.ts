import { programOf, simulateTenants, TENANT_KINDS } from '../tenants/simulate.js';
import { KINDS } from './loaded-cluster.js';
import { simulateOverload } from './simulate.js';

describe('the invariants of an overload', () => {
  for (const kind of KINDS) {
    it(`hold for a method of kind ${kind}`, () =>
      simulateOverload(1, { kind, load: 3, workers: 1, clients: 1, hasKeys: false }));
  }
});

describe('a light tenant alongside heavy ones', () => {
  for (let seed = 1; seed <= TENANT_KINDS.length; seed += 1) {
    it(`loses no ${programOf(seed).kind} call to shedding`, () => simulateTenants(seed));
  }
});
