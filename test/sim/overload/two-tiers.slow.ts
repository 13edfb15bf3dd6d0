import { expectCapacityKept } from './two-tiers.js';

describe('a service that calls an overloaded service', () => {
  it('keeps the capacity when the nested calls inherit very different timeouts', () =>
    expectCapacityKept('querying', 'limited', 1.5));

  it('keeps the capacity when calls queue for both services', () =>
    expectCapacityKept('computingInSlots', 'computing', 1.5));
});
