import { expect } from 'chai';
import { findWrong } from './actors.js';

describe('the chaos verdict on the reply of an actor', () => {
  const history = { lists: new Map([['a', [1, 2, 3]]]), discarded: new Set([9]) };
  const cases: readonly [name: string, before: number[], reply: number[], verdict: string | undefined][] = [
    ['accepts a list that has grown', [1, 2, 3], [1, 2, 3, 4], undefined],
    ['accepts a reply that another has overtaken', [1], [1, 2], undefined],
    ['rejects a list that has shrunk', [1, 2, 3], [1, 2], 'has lost the item 3'],
    ['rejects a fork', [1], [1, 2, 4], 'has lost the item 3'],
    ['rejects a repeated item', [1, 2, 3], [1, 2, 3, 4, 4], 'has executed a call twice'],
    [
      'rejects an item that a restore has discarded',
      [1, 2, 3],
      [1, 2, 3, 9, 10],
      'has overwritten its restored state: it still had the item 9',
    ],
  ];
  for (const [name, before, reply, verdict] of cases) {
    it(name, () => {
      expect(findWrong(history, 'a', before, reply)).to.equal(verdict);
    });
  }
});
