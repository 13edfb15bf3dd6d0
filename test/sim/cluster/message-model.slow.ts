import { deepStrictEqual } from 'node:assert';
import { runInNewContext, runInThisContext } from 'node:vm';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { LIMITS, RpcError } from '../../../src/base/index.js';
import { bidiStream, defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { collect, failureOf, MemoryWorld } from '../../integration/rpc/world.js';

/** A failure prints its seed. `SEED=N` runs another one. */
const SEED = Number(process.env.SEED ?? 33);

const Mirror = defineService('mirror', {
  echo: unary<unknown, unknown>(),
  talk: bidiStream<unknown, unknown>(),
  fail: unary<unknown, unknown>(),
  make: unary<null, unknown>(),
});

const AWKWARD = ['__proto__', '__proto_', 'constructor', 'prototype', 'toJSON', 'hasOwnProperty', 'toString', 'length'];
const units = fc.constantFrom('\ufeff', '\ud83d', '\ude00', '\0', 'a', 'é', 'x'.repeat(70));
const texts = fc.oneof(
  fc.constantFrom(...AWKWARD, 'getTime', 'then', '', '0', '-1', '4294967295'),
  fc.string({ unit: 'binary', maxLength: 80 }),
  fc.string({ unit: units, maxLength: 5 }),
);
const edges = [0n, 2n ** 7n, 2n ** 31n, 2n ** 32n, 2n ** 53n, 2n ** 63n - 1n].flatMap((n) => [
  n - 1n,
  n,
  n + 1n,
  -n,
  -n - 1n,
]);

/** The values that arrive strictly equal. */
const values = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small', maxDepth: 4 },
    fc.constantFrom(null, undefined, true, false, -0, Number.NaN, Number.POSITIVE_INFINITY, Number.MIN_VALUE),
    fc.constantFrom<unknown>(...edges, ...edges.map(Number), 2n ** 64n - 1n),
    fc.double(),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
    texts,
    fc.oneof(
      fc.date({ noInvalidDate: true }),
      fc.integer().map((ms) => new Date(ms)),
    ),
    fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
    fc.oneof(fc.float32Array(), fc.int16Array(), fc.bigUint64Array()),
    fc.array(tie('value'), { maxLength: 18 }),
    fc.array(tie('value'), { maxLength: 5 }).map((items) => new Set(items)),
    fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 5 }).map((pairs) => new Map(pairs)),
    { weight: 4, arbitrary: fc.array(fc.tuple(texts, tie('value')), { maxLength: 6 }).map(Object.fromEntries) },
  ),
})).value;

/** Values that cannot be sent, as source text, so that they can be created in either realm. */
const UNSENDABLE = [
  ['() => 1', 'a function'],
  ['Symbol()', 'a symbol'],
  ['2n ** 64n', 'a bigint of more than 64 bits'],
  ['-(2n ** 63n) - 1n', 'a bigint of more than 64 bits'],
  ['new Date(NaN)', 'an invalid Date'],
  ['Promise.resolve()', 'a promise'],
  ['new RangeError()', 'an Error'],
  ['/a/', 'a RegExp'],
  ['new DataView(new ArrayBuffer(2))', 'a DataView'],
  ['new ArrayBuffer(2)', 'an ArrayBuffer'],
  ['new SharedArrayBuffer(2)', 'a SharedArrayBuffer'],
  ['new WeakMap()', 'a WeakMap'],
  ['new WeakRef({})', 'a WeakRef'],
  ['new Number(1)', 'a boxed Number'],
  ['[1].values()', 'an iterator'],
] as const;

describe('the message model, over calls', () => {
  let world: MemoryWorld;
  let mirror: ReturnType<typeof serviceClient<typeof Mirror.methods, object>>;
  let received: unknown[];
  let output: unknown;

  beforeEach(() => {
    world = new MemoryWorld();
    received = [];
    world.serve(
      implement(Mirror, {
        echo: (input) => {
          received.push(input);
          return input;
        },
        talk: (inputs) => inputs,
        fail: (details) => {
          throw new RpcError('NOT_FOUND', 'missing', { details: [details] });
        },
        make: () => output,
      }),
    );
    mirror = serviceClient(Mirror, world.channel());
  });
  afterEach(() => world.close());

  it('delivers each value strictly equal: as input, output, stream message and error details', async () => {
    const arrives = fc.property(values, async (value) => {
      const calls = [mirror.echo(value), collect(mirror.talk([value])), failureOf(mirror.fail(value))] as const;
      const [reply, replies, error] = await world.run(Promise.all(calls));
      deepStrictEqual([received.pop(), reply, replies, (error as RpcError).details], [value, value, [value], [value]]);
    });
    await fc.assert(arrives, { seed: SEED, numRuns: 400 });
  });

  it('rejects anything else at its sender, with its path', async () => {
    // A function named `toJSON` is a method.
    const keys = AWKWARD.filter((key) => key !== 'toJSON');
    const steps = fc.array(fc.oneof(fc.nat(3), fc.constantFrom(...keys)), { minLength: 1, maxLength: 6 });
    const kinds = fc.constantFrom(...UNSENDABLE);
    const isRejected = fc.property(
      kinds,
      fc.boolean(),
      steps,
      values,
      async ([source, kind], isForeign, path, filler) => {
        const leaf: unknown = isForeign ? runInNewContext(source) : runInThisContext(source);
        output = path.reduceRight<unknown>(
          (inner, step) =>
            typeof step === 'number' ? [...Array(step).fill(filler), inner] : { filler, [step]: inner },
          leaf,
        );
        const place = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('');
        const [ofInput, ofOutput] = await world.run(
          Promise.all([mirror.echo(output), mirror.make(null)].map(failureOf)),
        );
        const what = `${place} is ${kind}, which cannot be sent`;
        expect(ofInput).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false, message: `input${what}` });
        expect(ofOutput).to.include({ reason: 'OUTPUT_INVALID' });
        expect(world.errors.pop()).to.have.nested.property('err.message', `output${what}`);
      },
    );
    await fc.assert(isRejected, { seed: SEED, numRuns: 150 });
    expect(received).to.deep.equal([]);
  });

  it('delivers the values of another realm, as under Jest', async () => {
    const source =
      '({ list: [1, { a: 2n }], at: [new Date(-1), new Date(1e12 + 1)], set: new Set([1]), map: new Map([[1, 2]]) })';
    deepStrictEqual(await world.run(mirror.echo(runInNewContext(source))), runInThisContext(source));
    const bytes: unknown = runInNewContext('new Uint8Array([0, 1, 2, 3]).subarray(1, 3)');
    deepStrictEqual(await world.run(mirror.echo(bytes)), Buffer.of(1, 2));
    deepStrictEqual(await world.run(mirror.echo({ bytes })), { bytes: Buffer.of(1, 2) });
  });

  it('converts only what the book lists', async () => {
    class Stock extends Map<string, number> {}
    class Price {
      amount = 3n;
    }
    const sent = {
      bytes: Uint8Array.of(1),
      instance: new Price(),
      json: new URL('https://example.org/'),
      subclass: new Stock([['a', 1]]),
      bare: Object.assign(Object.create(null), { a: 1, [Symbol('b')]: 2 }),
      holes: Object.assign(Array(2), { extra: 1 }),
    };
    deepStrictEqual(await world.run(mirror.echo(sent)), {
      bytes: Buffer.of(1),
      instance: { amount: 3n },
      json: 'https://example.org/',
      subclass: new Map([['a', 1]]),
      bare: { a: 1 },
      holes: [undefined, undefined],
    });
    const error = await world.run(failureOf(mirror.echo({ query: new URLSearchParams('a=1') })));
    expect(error.message).to.equal('input.query is a URLSearchParams, which cannot be sent');
  });

  it('delivers the key __proto__ without changing a prototype', async () => {
    const reply = (await world.run(mirror.echo(JSON.parse('{"a":1,"__proto__":{"polluted":1},"b":2}')))) as object;
    expect(Object.keys(reply)).to.deep.equal(['a', '__proto__', 'b']);
    expect(Object.getPrototypeOf(reply)).to.equal(Object.prototype);
    expect('polluted' in reply).to.equal(false);
  });

  it('rejects nesting at the sender exactly where the receiver would', async () => {
    const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)]);
    deepStrictEqual(await world.run(mirror.echo(nested(LIMITS.messageDepthMax))), nested(LIMITS.messageDepthMax));
    const error = await world.run(failureOf(mirror.echo(nested(LIMITS.messageDepthMax + 1))));
    expect(error).to.include({ reason: 'INPUT_INVALID' });
    expect(error.message).to.include('is nested deeper than 64');
  });

  it('names the object with too many keys, and carries as many entries in a Map', async () => {
    const entries = Array.from({ length: 70_000 }, (_, at) => [`w${at}`, 1] as const);
    output = { counts: Object.fromEntries(entries.slice(0, 49_990)) };
    expect(Object.keys(((await world.run(mirror.make(null))) as { counts: object }).counts)).to.have.length(49_990);
    for (const [count, shown] of [
      [50_000, '50,000'],
      [70_000, '70,000'],
    ] as const) {
      output = { counts: Object.fromEntries(entries.slice(0, count)) };
      const error = await world.run(failureOf(mirror.make(null)));
      expect(error).to.include({ reason: 'MESSAGE_TOO_LARGE', maybeExecuted: true });
      const excess = `the output has values that count as ${(10 * count + 5).toLocaleString('en')}, but the limit is 500,000`;
      expect(error.message).to.equal('the handler of mirror.make failed with MESSAGE_TOO_LARGE');
      expect(world.errors.pop())
        .to.have.nested.property('err.message')
        .that.includes(excess)
        .and.includes(`output.counts has ${shown} keys`)
        .and.includes('as a Map or as two arrays');
    }
    output = new Map(entries);
    expect(await world.run(mirror.make(null))).to.have.property('size', 70_000);
  });

  it('carries 249,000 pairs as two arrays', async () => {
    const words = Array.from({ length: 249_000 }, (_, at) => `w${at}`);
    output = { words, counts: words.map((_, at) => at) };
    deepStrictEqual(await world.run(mirror.make(null)), output);
  });
});
