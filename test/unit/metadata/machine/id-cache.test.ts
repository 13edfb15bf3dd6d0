import { expect } from 'chai';
import * as fc from 'fast-check';
import { IdCache } from '../../../../src/metadata/machine/id-cache.js';

describe('metadata/machine: the cache by id', () => {
  it('returns the item that was set for an id, or nothing, whatever other ids were set or forgotten', async () => {
    const step = fc.record({ id: fc.integer({ min: 1, max: 200 }), isForgotten: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
        const cache = new IdCache<{ readonly id: number; readonly at: number }>();
        const model = new Map<number, number>();
        for (const [at, { id, isForgotten }] of steps.entries()) {
          if (isForgotten) {
            cache.forget(id);
            model.delete(id);
            expect(cache.get(id)).to.equal(undefined);
          } else {
            cache.set({ id, at });
            model.set(id, at);
            expect(cache.get(id)?.at).to.equal(at);
          }
          for (let other = 1; other <= 200; other += 1) {
            const found = cache.get(other);
            if (found !== undefined) expect([found.id, found.at]).to.deep.equal([other, model.get(other)]);
          }
        }
      }),
      { numRuns: 50 },
    );
  });
});
