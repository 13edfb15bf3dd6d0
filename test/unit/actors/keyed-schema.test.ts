import { expect } from 'chai';
import * as v from 'valibot';
import { defineActor } from '../../../src/actors/index.js';
import { unary } from '../../../src/rpc/index.js';

describe("the input schema of an actor's method", () => {
  it('names the missing key, instead of rejecting the input that was sent without one', async () => {
    const { validate } = defineActor('cart', { add: unary({ input: v.string() }) }).methods.add.input!['~standard'];
    for (const message of ['tea', null, { input: 'tea' }, { key: 1, input: 'tea' }]) {
      expect((await validate(message)).issues?.[0]?.message).to.include('takes { key, input }');
    }
    expect(await validate({ key: 'a', input: 'tea' })).to.deep.equal({ value: { key: 'a', input: 'tea' } });
  });
});
