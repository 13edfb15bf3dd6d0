import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { checkOutput } from '../../../src/rpc/server/schemas.js';

describe('a zod schema with an asynchronous refinement', () => {
  it('is tried synchronously only until it has completed once', async () => {
    let tries = 0;
    const schema = {
      '~standard': { version: 1 as const, vendor: 'zod', validate: async () => ({ value: ++tries }) },
      safeParseAsync: async (data: unknown) =>
        data === 'valid' ? { data } : { error: { issues: [{ message: 'unknown id' }] } },
    };
    await checkOutput(schema, 'valid');
    expect(await checkOutput(schema, 'valid')).to.equal('valid');
    const error = await (checkOutput(schema, 'other') as Promise<never>).catch(RpcError.from);
    expect(error.message).to.include('unknown id');
    expect(tries).to.equal(1);
  });
});
