import { expect } from 'chai';
import { UserSemaphore } from '../../../src/etcd/context.js';

describe('etcd: the per-user semaphore', () => {
  it('gives each user a few slots, and serves waiters in order', async () => {
    const slots = new UserSemaphore(2);
    const begun: string[] = [];
    const taken = ['a1', 'a2', 'a3', 'a4', 'b1'].map((name) => slots.take(name[0]!).then(() => begun.push(name)));
    await taken[4];
    expect(begun).to.deep.equal(['a1', 'a2', 'b1']);
    slots.give('a');
    await taken[2];
    expect(begun).to.deep.equal(['a1', 'a2', 'b1', 'a3']);
    for (let left = 3; left > 0; left -= 1) slots.give('a');
    expect([slots.takeNow('a'), slots.takeNow('a'), slots.takeNow('a')]).to.deep.equal([true, true, false]);
  });
});
