import { expect } from 'chai';
import { OneByOne } from '../../../src/etcd/context.js';

describe('etcd: the turns of users', () => {
  it('let each user do a few things at once, and the others in the order in which they came', async () => {
    const turns = new OneByOne(2);
    const begun: string[] = [];
    const taken = ['a1', 'a2', 'a3', 'a4', 'b1'].map((name) => turns.take(name[0]!).then(() => begun.push(name)));
    await taken[4];
    expect(begun).to.deep.equal(['a1', 'a2', 'b1']);
    turns.give('a');
    await taken[2];
    expect(begun).to.deep.equal(['a1', 'a2', 'b1', 'a3']);
    for (let left = 3; left > 0; left -= 1) turns.give('a');
    expect([turns.takeNow('a'), turns.takeNow('a'), turns.takeNow('a')]).to.deep.equal([true, true, false]);
  });
});
