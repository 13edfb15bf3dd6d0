import { expect } from 'chai';
import { Quota } from '../../../src/base/quota.js';

describe('a quota', () => {
  it('leaves slots for others, however many one user requests', () => {
    const quota = new Quota(100);
    const take = (user: string): number => {
      let taken = 0;
      while (quota.take(user)) taken += 1;
      return taken;
    };
    expect([take('a'), take('b'), take('c'), take('a')]).to.deep.equal([50, 25, 13, 0]);
    for (let given = 0; given < 50; given += 1) quota.give('a');
    expect(take('c')).to.be.above(0);
    expect(take('d')).to.be.above(0);
  });
});
