import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { LIMITS, RpcError } from '../../../../../src/base/index.js';
import { captureMessage } from '../../../../../src/rpc/messages/encoding.js';
import { DIALECT } from '../../../../../src/rpc/wire/marks.js';
import { assertIdentical, isPackedMessage, packed, received, sent } from './codec.js';

class Row {}
class List extends Array {}
class Day extends Date {}

const hidden = (object: object, key: PropertyKey, value: unknown) => Object.defineProperty(object, key, { value });
const around = (...limits: number[]) => limits.flatMap((limit) => [limit - 1, limit, limit + 1]);

const strings = fc.oneof(
  fc.string(),
  fc.string({ unit: 'binary', maxLength: 40 }),
  fc
    .tuple(fc.constantFrom('a', 'ä', '山', '🚚'), fc.constantFrom(...around(12, 16, 32, 86, 128, 256)))
    .map(([unit, count]) => unit.repeat(count)),
);
const keys = fc.oneof(fc.constantFrom('id', 'name', '', '0', '7', 'next', 'length'), strings);

const commonLeaves = fc.oneof(
  strings,
  fc.constantFrom(null, undefined, true, false, -0, Number.NaN),
  fc.constantFrom(...around(0, 32, 2 ** 7, 2 ** 8, 2 ** 15, 2 ** 16, 2 ** 31, 2 ** 32).flatMap((n) => [n, -n])),
  fc.double(),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.date({ noInvalidDate: true }),
  fc.constantFrom(...around(-1_000, 0, 1_798_578_000_000, 2 ** 32 * 1_000)).map((timeMs) => new Date(timeMs)),
  fc.uint8Array(),
  fc.constantFrom(...around(256)).map((size) => Buffer.alloc(size, 7)),
);

const UNUSUAL: readonly unknown[] = [
  '\ufeffa',
  '\ufeff'.repeat(300),
  'a\ud83d',
  ['a\ud83d', '\ude9ab'],
  '\ud83d'.repeat(300),
  { '\ud83d': 1 },
  { ['__proto__']: 1 },
  { constructor: 1 },
  { valueOf: 1 },
  2n ** 63n,
  2n ** 64n,
  () => 1,
  Symbol('s'),
  new Date(Number.NaN),
  new Day(5),
  List.of(1),
  new Float32Array(2),
  new ArrayBuffer(2),
  new Error('e'),
  Object.create(Error.prototype),
  Object.create({ inherited: 1 }),
  Object(1),
  /a/,
  Promise.resolve(),
  new WeakMap(),
  new URL('https://example.org'),
  new URLSearchParams(),
  [1].values(),
  { toJSON: () => 'json' },
  { toJSON: 'data' },
  { a: 1, [Symbol.toStringTag]: 'Tagged' },
  hidden({ a: 1 }, 'toJSON', () => 'json'),
  hidden({ a: 1 }, Symbol.asyncIterator, () => 1),
  hidden({ next: 1 }, Symbol.iterator, () => 1),
  hidden(new Map(), 'toJSON', () => 'json'),
  new Proxy({ a: [1] }, {}),
  new Proxy(new Map(), {}),
  new Array(2),
  {
    get broken() {
      throw new Error('no value');
    },
  },
  ...runInNewContext('[{ a: [1] }, new Date(5), new Set([1]), new Map([[1, 2]]), new Uint8Array(2), new Error("e")]'),
];

function messagesOf(leaves: fc.Arbitrary<unknown>): fc.Arbitrary<unknown[]> {
  const { value } = fc.letrec<{ value: unknown }>((tie) => {
    const list = fc.array(tie('value'), { maxLength: 5 });
    const object = fc.dictionary(keys, tie('value'), { maxKeys: 5 });
    const rows = fc.tuple(object, fc.nat(17)).map(([row, count]) => Array(count).fill(row));
    const instance = object.map((fields) => Object.assign(new Row(), fields));
    const set = list.map((items) => new Set(items));
    const map = fc.array(fc.tuple(leaves, tie('value')), { maxLength: 3 }).map((entries) => new Map(entries));
    return { value: fc.oneof({ maxDepth: 2 }, leaves, list, object, rows, instance, set, map) };
  });
  return fc.array(value, { maxLength: 4 });
}

const anyMessages = messagesOf(fc.oneof({ arbitrary: commonLeaves, weight: 15 }, fc.constantFrom(...UNUSUAL)));

function outcomeOf(run: () => unknown): { value?: unknown; reason?: unknown; message?: string } {
  try {
    return { value: run() };
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    return { reason: error.reason, message: error.message };
  }
}

function assertSameOutcome(value: unknown, bytesMax: number = LIMITS.messageBytesMax): void {
  const expected = outcomeOf(() => received(sent(value, DIALECT.TYPED_ARRAYS), bytesMax));
  for (const input of [() => value, () => captureMessage(value, { name: 'shop.order' })]) {
    assertIdentical(
      outcomeOf(() => received(sent(input(), DIALECT.PACKED, bytesMax), bytesMax)),
      expected,
    );
  }
}

describe('a message in the packed format, compared with MessagePack,', () => {
  it('has the same values in the same order, or the same error', async () => {
    await fc.assert(
      fc.property(anyMessages, (value) => assertSameOutcome(value)),
      { numRuns: 500 },
    );
    // A bigint makes the whole message take the path of a translation.
    for (const value of UNUSUAL) for (const message of [value, ['a', value], [value, 1n]]) assertSameOutcome(message);
  });

  it('is used for almost all common values', async () => {
    const samples = await fc.sample(messagesOf(commonLeaves), { numRuns: 200 });
    expect(samples.filter((value) => isPackedMessage(sent(value))).length).to.be.above(180);
  });

  it('reaches a peer without the format as the same bytes', async () => {
    const check = (value: unknown): void => {
      for (const dialect of [DIALECT.PLAIN, DIALECT.COLLECTIONS, DIALECT.EXACT, DIALECT.TYPED_ARRAYS]) {
        const [actual, expected] = ([{ name: 'shop.order' }, { name: 'flotilla.node.status' }] as const).map((method) =>
          outcomeOf(() => sent(captureMessage(value, method), dialect).toString('hex')),
        );
        expect(actual).to.deep.equal(expected);
      }
    };
    await fc.assert(fc.property(anyMessages, check), {
      numRuns: 300,
      examples: UNUSUAL.map((value): [unknown] => [{ value }]),
    });
  });

  it('has the same size limit, to the byte', async () => {
    const check = (value: unknown): void => {
      const size = sent(value, DIALECT.TYPED_ARRAYS).length;
      for (const bytesMax of [size - 1, size, Math.ceil(1.05 * size) + 14]) assertSameOutcome(value, bytesMax);
    };
    // MessagePack needs a longer header for these 32 bytes, which is the largest difference.
    const worst = 'ä'.repeat(16);
    const examples: [unknown[]][] = [[Array(999).fill(worst)], [Array(999).fill({ [worst]: worst })]];
    await fc.assert(fc.property(messagesOf(commonLeaves), check), { numRuns: 200, examples });
  });

  it('has the same limit on nesting', () => {
    const wrappers = [
      (a: unknown) => [a],
      (a: unknown) => ({ a }),
      (a: unknown) => new Set([a]),
      (a: unknown) => new Map([['a', a]]),
    ];
    for (const wrap of wrappers) {
      for (const leaf of [1, [], {}, new Date(0), '\ufeff', '\ud83d']) {
        for (const depth of around(LIMITS.messageDepthMax)) assertSameOutcome(Array(depth).fill(0).reduce(wrap, leaf));
      }
    }
  });

  const numbers = (length: number) => Array.from({ length }, (_, at) => at);
  const WEIGHTS: readonly (readonly [string, unknown, number])[] = [
    ['objects', { a: 'b' }, 5],
    ['large objects', Object.fromEntries(numbers(1_025).map((at) => [`k${at}`, 0])), 10_251],
    ['dates and undefined', [new Date(0), undefined], 9],
    ['binaries', Buffer.alloc(0), 10],
    ['sets of bigints', new Set(numbers(640).map(BigInt)), 4 + 640 * 23],
    ['maps', new Map(numbers(640).map((at) => [at, at])), 4 + 640 * 24],
  ];
  for (const [kind, item, weight] of WEIGHTS) {
    it(`has the same limit on the number of ${kind}`, () => {
      const available = LIMITS.messageElementsMax - 1;
      const full = [...Array(Math.floor(available / weight)).fill(item), ...numbers(available % weight)];
      const bytes = packed(full);
      expect(received(bytes)).to.have.length(full.length);
      expect(outcomeOf(() => sent(full, DIALECT.TYPED_ARRAYS)).reason).to.equal(undefined);
      expect(outcomeOf(() => sent([full])).reason).to.equal('MESSAGE_TOO_LARGE');

      const wrapped = Buffer.concat([bytes.subarray(0, 14), Buffer.of(0x91), bytes.subarray(14)]);
      for (const field of [1, 6, 10]) wrapped.writeUInt32BE(wrapped.readUInt32BE(field) + 1, field);
      expect(() => received(wrapped)).to.throw(RpcError, 'too many values');
    });
  }

  it('has the same limit on the numbers in a Set', () => {
    for (const size of around(LIMITS.messageNumberKeysMax)) assertSameOutcome(new Set(numbers(size)));
  });
});
