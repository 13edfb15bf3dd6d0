import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import { z as z4 } from 'zod';
import { z as z3 } from 'zod3';
import { z as earlyZ4 } from 'zod3/v4';
import { RpcError } from '../../../src/base/index.js';
import { declaredError, unary, withErrors } from '../../../src/index.js';
import { checkInput, checkOutput } from '../../../src/rpc/server/schemas.js';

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

  it('leaves no rejection unhandled, wherever it runs', async () => {
    const refine = () => Promise.reject(new Error('no database'));
    const schemas = [z3.any().refine(refine), earlyZ4.any().refine(refine), z4.any().refine(refine)];
    const unhandled: unknown[] = [];
    const note = (error: unknown) => unhandled.push(error);
    process.on('unhandledRejection', note);
    try {
      for (const schema of schemas) {
        const checkMessage = (number?: number) => checkInput({} as never, undefined as never, schema, 'a', number);
        for (const check of [() => checkMessage(), () => checkMessage(1), () => checkOutput(schema, 'a')])
          expect((await failureOf(check())).message).to.equal('no database');
        const method = withErrors(unary(), { NOT_FOUND: schema });
        expect(() => declaredError(method, 'NOT_FOUND', 'no', { details: {} })).to.throw('must be synchronous');
      }
      await setImmediate();
    } finally {
      process.off('unhandledRejection', note);
    }
    expect(unhandled).to.deep.equal([]);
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
