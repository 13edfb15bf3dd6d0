import { expect } from 'chai';
import * as v from 'valibot';
import { z } from 'zod';
import { defineActor } from '../../../src/actors/index.js';
import { clusterError } from '../../../src/base/index.js';
import {
  batched,
  declaredError,
  defineService,
  FlotillaError,
  implement,
  isDeclaredError,
  RpcError,
  unary,
  withErrors,
} from '../../../src/index.js';
import { asRejection } from '../../../src/rpc/server/handler-error.js';
import { errorOfHandler } from '../../support/handler-error.js';

const ERRORS = { NOT_FOUND: v.object({ item: v.string() }), OUT_OF_RANGE: v.object({ stock: v.number() }) };
const Shop = defineService('shop', {
  buy: withErrors(unary<string, number>(), ERRORS),
  rate: withErrors(batched<string, number>({ sizeMax: 2 }), ERRORS),
});
const { buy } = Shop.methods;
const details = { item: 'sail' };

describe('declared errors', () => {
  it('are ordinary errors', () => {
    const options = { details, retryable: true };
    const error = declaredError(buy, 'NOT_FOUND', 'none', options);
    expect(error)
      .to.be.instanceOf(RpcError)
      .and.deep.include({ ...new RpcError('NOT_FOUND', '', options), message: 'none' });
  });

  it('narrow the details by the code, also for actors', () => {
    const Cart = defineActor('cart', { buy });
    const explain = (error: unknown): string => {
      if (!isDeclaredError(Cart.methods.buy, error)) return 'other';
      // @ts-expect-error only one of the errors has it
      error.details.stock;
      return error.code === 'NOT_FOUND' ? error.details.item.toUpperCase() : error.details.stock.toFixed(1);
    };
    expect(explain(new RpcError('NOT_FOUND', '', { details }))).to.equal('SAIL');
    expect(explain(new RpcError('OUT_OF_RANGE', '', { details: { stock: 2 } }))).to.equal('2.0');
  });

  it('keep the types of handlers and of an RpcError', () => {
    implement(Shop, { buy: (item) => item.length, rate: (items) => items.map((item) => item.length) });
    const error = new RpcError('NOT_FOUND', '', { details });
    const found = isDeclaredError(buy, error) && error.code === 'NOT_FOUND' && [error.details.item, error.retryable];
    expect(found).to.deep.equal(['sail', false]);
  });

  const others: Record<string, unknown> = {
    'another code': new RpcError('ABORTED', '', { details }),
    'the details of another code': new RpcError('OUT_OF_RANGE', '', { details }),
    'no details': new RpcError('NOT_FOUND', ''),
    'a reason of Flotilla': new RpcError('NOT_FOUND', '', { details, reason: 'METHOD_UNKNOWN' }),
    'an internal error': clusterError('NOT_FOUND', '', { details }),
    "a job's internal error": { code: 'NOT_FOUND', reason: 'APPLICATION', details, isInternal: true },
    'an inherited property as the code': { code: 'constructor', reason: 'APPLICATION', details },
    null: null,
    'a string': 'NOT_FOUND',
  };
  for (const [name, error] of Object.entries(others)) {
    it(`do not include ${name}`, () => expect(isDeclaredError(buy, error)).to.equal(false));
  }

  it('do not include one whose details were omitted, unless the schema requires that property', () => {
    const error = new RpcError('ABORTED', 'no', { details: { omitted: 'too large' } });
    const schemas = [v.object({ item: v.optional(v.string()) }), v.object({ omitted: v.string() })];
    const results = schemas.map((ABORTED) => isDeclaredError(withErrors(unary(), { ABORTED }), error));
    expect(results).to.deep.equal([false, true]);
  });

  it('cannot be created against the declaration', () => {
    // @ts-expect-error the code is not declared
    expect(() => declaredError(buy, 'ABORTED', '', { details })).to.throw(
      FlotillaError,
      /not declare the error ABORTED/,
    );
    // @ts-expect-error the details are those of another code
    expect(() => declaredError(buy, 'OUT_OF_RANGE', '', { details })).to.throw(FlotillaError, /their schema at stock$/);
    // @ts-expect-error the details are missing
    expect(() => declaredError(buy, 'NOT_FOUND', '')).to.throw(FlotillaError, /needs the option details/);
  });

  const row = { name: 'ann', hash: 'secret' };
  const User = v.object({ name: v.string() });
  const user = { name: 'ann' };
  const CARD = '4000000000001234';
  const lastFour = (card: string): string => card.slice(-4);
  const kept = {
    'an object': [User, row, user],
    'a loose object': [v.looseObject({}), row, row],
    'an instance': [User, Object.assign(new (class Row {})(), row), user],
    'nested arrays': [v.object({ users: v.array(User) }), { users: [row], row }, { users: [user] }],
    'a tuple': [v.tuple([User]), [row, 'secret'], [user]],
    'a Set': [v.set(User), new Set([row]), new Set([user])],
    'a Map': [v.map(v.string(), User), new Map([['a', row]]), new Map([['a', user]])],
    'a filtered Map': [
      z.map(z.string(), z.string()).transform((map) => new Map([...map].filter(([key]) => key === 'name'))),
      new Map(Object.entries(row)),
      new Map(Object.entries(user)),
    ],
    'conversions and defaults': [
      z.object({
        id: z.string().transform(BigInt),
        from: z.string().transform((text) => new Date(text)),
        to: z.date().transform(Number),
        page: z.number().default(1),
      }),
      { ...row, id: '7', from: '2026-01-01', to: new Date(5) },
      { id: '7', from: '2026-01-01', to: new Date(5) },
    ],
    'a mask': [z.object({ card: z.string().transform(lastFour) }), { card: CARD }, { card: '1234' }],
    'a value that is dropped': [
      z.object({
        pin: z
          .number()
          .optional()
          .transform(() => undefined),
      }),
      { pin: 1234 },
      { pin: undefined },
    ],
    'a rounded date': [
      z.date().transform((date) => new Date(Date.UTC(date.getUTCFullYear()))),
      new Date('1990-05-17'),
      new Date('1990-01-01'),
    ],
    'masked bytes': [
      z.instanceof(Buffer).transform(({ length }) => Buffer.alloc(length, 0xff)),
      Buffer.of(0x80),
      Buffer.of(0xff),
    ],
    'a filtered array': [
      z.array(z.string()).transform((names) => names.filter((name) => name !== 'secret')),
      ['secret', 'ann'],
      ['ann'],
    ],
    'a date without its milliseconds': [
      z.date().transform((date) => new Date(Math.floor(date.getTime() / 1_000) * 1_000)),
      new Date(1_234),
      new Date(1_000),
    ],
    'a nested field that toJSON hides': [
      z.object({ user: z.any() }),
      Object.assign(Object.create({ toJSON: () => ({ user }) }), { user: row }),
      { user },
    ],
    'a field that toJSON hides': [z.looseObject({}), Object.assign(Object.create({ toJSON: () => user }), row), user],
  } as const;

  for (const [what, [schema, given, expected]] of Object.entries(kept)) {
    it(`send only the fields that the schema keeps, however they were created: ${what}`, () => {
      const method = withErrors(unary(), { ABORTED: schema });
      const options = { details: given as never };
      const plain = errorOfHandler(new RpcError('ABORTED', 'no', options), 'shop.buy', {
        served: { definition: method },
      });
      for (const error of [declaredError(method, 'ABORTED', 'no', options), plain]) {
        expect(error.details).to.deep.equal(expected);
        expect(isDeclaredError(method, error)).to.equal(true);
      }
    });
  }

  it('send no field if the details do not match the schema', () => {
    const definition = withErrors(unary(), { ABORTED: User });
    const thrown = () => new RpcError('ABORTED', 'no', { details: { ...row, name: null } });
    for (const error of [thrown(), asRejection(thrown())]) {
      const sent = errorOfHandler(error, 'shop.buy', { served: { definition } });
      expect(sent).to.include({ code: 'ABORTED', message: 'no' });
      expect(sent.details).to.deep.equal({ omitted: 'the details do not match the schema in withErrors' });
      expect(isDeclaredError(definition, sent)).to.equal(false);
    }
  });

  it('send no field if the schema cannot tell which it keeps', () => {
    const asynchronous = withErrors(unary(), { ABORTED: v.objectAsync({ name: v.string() }) });
    const restructuring = withErrors(unary(), {
      ABORTED: v.pipe(
        User,
        v.transform(({ name }) => name),
      ),
    });
    for (const definition of [asynchronous, restructuring]) {
      const error = errorOfHandler(new RpcError('ABORTED', 'no', { details: row }), 'shop.buy', {
        served: { definition },
      });
      expect(JSON.stringify(error.details)).not.to.include('secret');
    }
    expect(() => declaredError(asynchronous, 'ABORTED', '', { details: row })).to.throw(/must be synchronous/);
    expect(() => declaredError(restructuring, 'ABORTED', '', { details: row })).to.throw(/must accept its own output/);
  });

  it("leave the details of Flotilla's own errors alone", () => {
    const definition = withErrors(unary(), { PERMISSION_DENIED: v.object({}) });
    const denied = RpcError.of('FORBIDDEN', 'no', { details: { right: 'admin' } });
    expect(errorOfHandler(denied, 'shop.buy', { served: { definition } }).details).to.deep.equal({ right: 'admin' });
  });

  const unstable = {
    'rejects its own output': z.string().length(16).transform(lastFour),
    'changes its own output': z.string().transform((card) => card.slice(1)),
    'makes a value of another type': z.string().transform((card) => card.length),
    'makes an unrelated date': z.string().transform(() => new Date(0)),
  };
  for (const [what, schema] of Object.entries(unstable)) {
    it(`send no details if the schema ${what}`, () => {
      const definition = withErrors(unary(), { ABORTED: schema });
      const options = { details: CARD };
      const error = errorOfHandler(new RpcError('ABORTED', 'no', options), 'shop.buy', { served: { definition } });
      expect(error.details).to.have.all.keys('omitted');
      expect(() => declaredError(definition, 'ABORTED', 'no', options)).to.throw(/must accept its own output/);
    });
  }

  it('can be added to, but not declared twice', () => {
    expect(withErrors(buy, { ABORTED: v.null() }).declaredErrors).to.have.keys('NOT_FOUND', 'OUT_OF_RANGE', 'ABORTED');
    expect(() => withErrors(buy, ERRORS)).to.throw(FlotillaError, /NOT_FOUND is declared twice/);
  });

  it('reject a wrong declaration', () => {
    // @ts-expect-error it is not a method
    expect(() => withErrors(Shop, ERRORS)).to.throw(/needs a method/);
    // @ts-expect-error it is not a code
    expect(() => withErrors(unary(), { ...ERRORS, SOLD: v.null() })).to.throw(/SOLD must be one of the codes/);
    // @ts-expect-error it is not a schema
    expect(() => withErrors(unary(), { ABORTED: {} })).to.throw(/ABORTED is not a Standard Schema/);
    // @ts-expect-error the method declares no errors
    expect(() => isDeclaredError(unary(), null)).to.throw(/defined with withErrors/);
    const slow = withErrors(unary(), { ABORTED: v.objectAsync({}) });
    expect(() => declaredError(slow, 'ABORTED', '', { details: {} })).to.throw(/must be synchronous/);
  });
});
