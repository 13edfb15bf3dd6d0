import { expect } from 'chai';
import { FairQueue } from '../../../src/base/index.js';

describe('a fair queue', () => {
  it('moves a key to the back only when it was served, and forgets a key without items', () => {
    const queue = new FairQueue<number>();
    for (const item of [1, 2, 3]) queue.push('a', item);
    queue.push('b', 4);
    queue.serve('a', () => false);
    expect([...queue.keys()]).to.deep.equal(['a', 'b']);
    queue.serve('a', (item) => item < 3);
    expect([...queue.keys()]).to.deep.equal(['b', 'a']);
    const rest: number[] = [];
    for (const key of [...queue.keys()]) queue.serve(key, (item) => rest.push(item) > 0);
    expect(rest).to.deep.equal([4, 3]);
    expect(queue.isEmpty).to.equal(true);
  });
});
