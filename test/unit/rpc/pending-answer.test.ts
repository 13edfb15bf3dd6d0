import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { PendingAnswer } from '../../../src/rpc/index.js';

describe('rpc: a pending answer', () => {
  function heard(answer: PendingAnswer<string>, ends: string[]): void {
    answer.listen({
      resolve: (value) => ends.push(`answered ${value}`),
      reject: (error) => ends.push(`failed ${error.message}`),
    });
  }

  it('is delivered synchronously, and only its first outcome', () => {
    const ends: string[] = [];
    const answer = new PendingAnswer<string>();
    heard(answer, ends);
    expect(ends).to.deep.equal([]);
    answer.resolve('a');
    expect(ends).to.deep.equal(['answered a']);
    answer.resolve('b');
    answer.reject(new RpcError('INTERNAL', 'c'));
    expect(ends).to.deep.equal(['answered a']);
  });

  it('is delivered immediately to a listener that is added afterwards', () => {
    const ends: string[] = [];
    const answer = new PendingAnswer<string>();
    answer.reject(new RpcError('INTERNAL', 'no'));
    heard(answer, ends);
    expect(ends).to.deep.equal(['failed no']);
  });

  it('can be awaited', async () => {
    const [good, bad] = [new PendingAnswer<string>(), new PendingAnswer<string>()];
    good.resolve('a');
    bad.reject(new RpcError('INTERNAL', 'no'));
    expect(await good).to.equal('a');
    const error: unknown = await bad.then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    expect(error).to.be.instanceOf(RpcError).with.property('message', 'no');
  });
});
