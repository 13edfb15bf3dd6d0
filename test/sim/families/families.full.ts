import { expect } from 'chai';
import { expose, seedsUpTo } from '../mutant-seeds.js';
import { MUTANTS } from './mutants.js';
import { simulateFamilies } from './simulate.js';

describe('generated families of jobs', () => {
  const events = new Set<string>();

  for (const seed of seedsUpTo(10)) {
    it(`keep their guarantees for seed ${seed}`, async () => {
      for (const event of Object.keys(await simulateFamilies(seed))) events.add(event);
    });
  }

  it('meet every kind of failure in those seeds', () => {
    const reasons = ['APPLICATION', 'JOB_CANCELLED', 'JOB_ID_CONFLICT', 'JOB_INTERRUPTED', 'JOB_UNKNOWN'];
    expect([...events]).to.include.members(reasons);
  });

  for (const mutant of MUTANTS) {
    it(`expose a leader that ${mutant.name}`, () => expose('families', mutant, seedsUpTo(60), simulateFamilies));
  }
});
