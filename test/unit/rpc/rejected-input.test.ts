import { expect } from 'chai';
import { ResendableSource } from '../../../src/rpc/index.js';

describe('the input of a call that was rejected after one read', () => {
  async function retried(input: Iterable<number>): Promise<ResendableSource> {
    const source = new ResendableSource(input, { name: 'shop.order' });
    await source.beginAttempt(() => undefined).next();
    source.endAttempts();
    return new ResendableSource(input, { name: 'shop.order' });
  }

  function* generate(messages: number[]): Generator<number> {
    yield* messages;
  }

  it('cannot be retried if it has lost a message', async () => {
    for (const input of [generate([1, 2]), [1, 2].values(), new Set([1, 2]).values()]) {
      const retry = await retried(input);
      expect(() => retry.next()).to.throw('an earlier call has read this iterator');
    }
  });

  it('can be retried if it starts again, or was empty', async () => {
    expect(await (await retried([1, 2])).next()).to.include({ value: 1 });
    expect(await (await retried(generate([]))).next()).to.include({ done: true });
  });
});
