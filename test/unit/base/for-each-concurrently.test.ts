import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import { forEachConcurrently } from '../../../src/base/index.js';

/** Work that the test completes. */
function begin(items: number, concurrencyMax: number) {
  const begun: PromiseWithResolvers<void>[] = [];
  const all = forEachConcurrently(
    Array.from({ length: items }, (_, at) => at),
    concurrencyMax,
    (at) => {
      expect(at).to.equal(begun.length);
      const work = Promise.withResolvers<void>();
      begun.push(work);
      return work.promise;
    },
  );
  return { all, begun };
}

describe('forEachConcurrently', () => {
  it('runs up to the concurrency limit, and starts the next item when one finishes', async () => {
    const { all, begun } = begin(5, 2);
    for (let done = 0; done < 5; done += 1) {
      expect(begun.length).to.equal(Math.min(5, done + 2));
      begun[done]?.resolve();
      await setImmediate();
    }
    await all;
  });

  it('starts nothing after an error, and rejects with it once all running work has ended', async () => {
    const { all, begun } = begin(5, 2);
    let outcome: string | undefined;
    const settled = all.catch((error: Error) => {
      outcome = error.message;
    });
    begun[0]?.reject(new Error('the first'));
    await setImmediate();
    expect([begun.length, outcome]).to.deep.equal([2, undefined]);
    begun[1]?.reject(new Error('the second'));
    await settled;
    expect([begun.length, outcome]).to.deep.equal([2, 'the first']);
  });
});
