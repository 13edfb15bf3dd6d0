import { expect } from 'chai';
import * as fc from 'fast-check';
import { HashIndex } from '../../../../../src/metadata/machine/versions/hash-index.js';

/** All numbers with a hash, and whether there can be no others. */
function search(index: HashIndex, hash: number): { readonly found: number[]; readonly isSure: boolean } {
  const found: number[] = [];
  for (let number = index.first(hash); number >= 0; number = index.next()) found.push(number);
  return { found: found.sort((a, b) => a - b), isSure: index.wasExhaustive };
}

describe('metadata/machine: the index by hash', () => {
  it('finds all numbers with a hash, or reports that the result may be incomplete', async () => {
    const hash = fc.oneof(fc.integer({ min: -(2 ** 31), max: 2 ** 31 - 1 }), fc.integer({ min: 0, max: 40 }));
    const step = fc.record({ hash, isDelete: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 400 }), (steps) => {
        const index = new HashIndex();
        const model = new Map<number, number[]>();
        for (const [number, { hash: at, isDelete }] of steps.entries()) {
          const present = model.get(at) ?? [];
          const gone = isDelete ? present.pop() : undefined;
          if (gone !== undefined) index.delete(at, gone);
          else {
            index.add(at, number);
            present.push(number);
          }
          model.set(at, present);
        }
        for (const [at, numbers] of model) {
          const { found, isSure } = search(index, at);
          if (isSure) expect(found).to.deep.equal(numbers.sort((a, b) => a - b));
          else expect(numbers).to.include.members(found);
        }
      }),
      { numRuns: 200 },
    );
  });

  it('gives complete results for a million numbers with non-adversarial hashes', () => {
    const index = new HashIndex();
    const hashOf = (number: number) => Math.imul(number ^ (number >>> 7), 0x9e37_79b1) ^ (number >>> 3);
    for (let number = 0; number < 1_000_000; number += 1) index.add(hashOf(number), number);
    let unsure = 0;
    for (let number = 0; number < 1_000_000; number += 997) {
      const { found, isSure } = search(index, hashOf(number));
      if (!isSure) unsure += 1;
      expect(found).to.include(number);
    }
    expect(unsure).to.equal(0);
  });

  it('gives up when thousands have the same hash, instead of looking at all of them', () => {
    const index = new HashIndex();
    for (let number = 0; number < 5_000; number += 1) index.add(7, number);
    const { found, isSure } = search(index, 7);
    expect(isSure).to.equal(false);
    expect(found.length).to.be.at.most(64);
    expect(search(index, 8).isSure).to.equal(false);
    expect(search(index, -8)).to.deep.equal({ found: [], isSure: true });
  });
});
