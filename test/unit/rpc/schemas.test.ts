import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { checkOutput } from '../../../src/rpc/server/schemas.js';

class AsynchronousZodSchema {
  tries = 0;
  '~standard' = { version: 1 as const, vendor: 'zod', validate: async () => ({ value: ++this.tries }) };
  safeParseAsync = async (data: unknown) =>
    data === 'valid' ? { data } : { error: { issues: [{ message: 'unknown id' }] } };
}

const failureOf = (checked: unknown) => (checked as Promise<never>).catch(RpcError.from);

describe('a zod schema with an asynchronous refinement', () => {
  it('is tried synchronously only until it has completed once', async () => {
    const schema = new AsynchronousZodSchema();
    await checkOutput(schema, 'valid');
    expect(await checkOutput(schema, 'valid')).to.equal('valid');
    expect((await failureOf(checkOutput(schema, 'other'))).message).to.include('unknown id');
    expect(schema.tries).to.equal(1);
  });

  it('does not replace the checks of a schema that copies or inherits from it', async () => {
    const inner = new AsynchronousZodSchema();
    const standard = { ...inner['~standard'], validate: async () => ({ issues: [{ message: 'blocked' }] }) };
    for (const wrapper of [{ ...inner }, Object.create(inner)]) {
      wrapper['~standard'] = standard;
      for (let call = 0; call < 2; call++)
        expect((await failureOf(checkOutput(wrapper, 'valid'))).message).to.include('blocked');
    }
  });
});
