import { expect } from 'chai';
import { KeyedSemaphore } from '../../../src/base/index.js';

describe('a keyed semaphore', () => {
  it('gives each key a few slots, and serves waiters in order', async () => {
    const slots = new KeyedSemaphore(2);
    const begun: string[] = [];
    const taken = ['a1', 'a2', 'a3', 'a4', 'b1'].map((name) => slots.acquire(name[0]!).then(() => begun.push(name)));
    await taken[4];
    expect(begun).to.deep.equal(['a1', 'a2', 'b1']);
    slots.release('a');
    await taken[2];
    expect(begun).to.deep.equal(['a1', 'a2', 'b1', 'a3']);
    for (let left = 3; left > 0; left -= 1) slots.release('a');
    expect([slots.tryAcquire('a'), slots.tryAcquire('a'), slots.tryAcquire('a')]).to.deep.equal([true, true, false]);
  });
});
