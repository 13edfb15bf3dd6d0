import { deepStrictEqual } from 'node:assert';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { pack } from 'msgpackr';
import { LIMITS, RpcError } from '../../../../src/base/index.js';
import { decodeMessage, encodeMessage, joinedMessage, MessageEncoder } from '../../../../src/rpc/wire/message.js';
import { checkMessage } from '../../../../src/rpc/wire/message-guard.js';
import { readReference } from './reference-decoder.js';

/** What may be sent, as JavaScript values. */
const values = fc.letrec<{ value: unknown }>((tie) => ({
  value: fc.oneof(
    { depthSize: 'small', withCrossShrink: true },
    fc.constantFrom(null, undefined, true, false, -0, 2 ** 31, 2 ** 32, -(2 ** 31) - 1, Number.MAX_SAFE_INTEGER),
    fc.integer(),
    fc.double({ noNaN: true }),
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 64n - 1n }),
    fc.string({ unit: 'binary', maxLength: 80 }),
    fc.date({ noInvalidDate: true, min: new Date(0), max: new Date('2500-01-01') }),
    fc.uint8Array({ maxLength: 40 }).map((bytes) => Buffer.from(bytes)),
    fc.array(tie('value'), { maxLength: 20 }),
    fc.array(tie('value'), { maxLength: 10 }).map((items) => new Set(items)),
    fc.array(fc.tuple(tie('value'), tie('value')), { maxLength: 10 }).map((pairs) => new Map(pairs)),
    fc.dictionary(
      fc.oneof(fc.string({ unit: 'binary', maxLength: 20 }), fc.constantFrom('__proto__', '\ud83d')),
      tie('value'),
      { maxKeys: 20 },
    ),
  ),
})).value;

/** chai sorts the entries of a Map by their text, and throws at this key. */
const KEY_WITHOUT_TEXT = new Map<unknown, null>([
  [null, null],
  [{ toString: null }, null],
]);

/** The encoder writes -0 as the integer 0. */
function assertSame(actual: unknown, sent: unknown): void {
  deepStrictEqual(normal(actual), normal(sent));
}

function encoded(value: unknown): Buffer {
  return Buffer.from(joinedMessage(encodeMessage(value)));
}

function decoded(bytes: Buffer): unknown {
  return decodeMessage(bytes, 0, bytes.length);
}

function hex(text: string): Buffer {
  return Buffer.from(text.replaceAll(' ', ''), 'hex');
}

function faultOf(bytes: Buffer): string | undefined {
  return checkMessage(bytes, 0, bytes.length);
}

describe('messages', () => {
  it('carries a Uint8Array and a Buffer as the same bytes, whatever their length', () => {
    for (const length of [0, 1, 255, 256, 65_535, 65_536, 200_000]) {
      const bytes = Uint8Array.from({ length }, (_, index) => index % 251);
      const inside = encoded({ before: 1, bytes, after: 'x' });
      expect(inside.equals(encoded({ before: 1, bytes: Buffer.from(bytes), after: 'x' }))).to.equal(true);
      const value = decoded(inside) as { bytes: Buffer; after: string };
      expect(value.after).to.equal('x');
      expect(value.bytes.equals(bytes)).to.equal(true);
      expect(encoded(bytes)[0]).to.equal([0xc4, 0xc5, 0xc6][Number(length > 255) + Number(length > 65_535)]);
    }
  });

  it('round-trip', async () => {
    await fc.assert(
      fc.property(values, (value) => {
        const bytes = encoded(value);
        expect(faultOf(bytes)).to.equal(undefined);
        assertSame(decoded(bytes), value);
      }),
      { examples: [[KEY_WITHOUT_TEXT]] },
    );
  });

  it('are rejected when anything is missing or follows', async () => {
    await fc.assert(
      fc.property(values, (value) => {
        const bytes = encoded(value);
        for (let cut = 0; cut < bytes.length; cut++) {
          expect(faultOf(bytes.subarray(0, cut)), `cut at ${cut}`).to.be.oneOf(['truncated', 'extension']);
        }
        expect(faultOf(Buffer.concat([bytes, Buffer.of(0xc0)]))).to.equal('trailing');
      }),
    );
  });

  it('are read within their bounds only', async () => {
    await fc.assert(
      fc.property(values, fc.nat(20), fc.nat(20), (value, before, after) => {
        const bytes = encoded(value);
        const around = Buffer.concat([Buffer.alloc(before, 0xc1), bytes, Buffer.alloc(after, 0xc1)]);
        assertSame(decodeMessage(around, before, before + bytes.length), value);
        expect(() => decodeMessage(around, before, before + bytes.length - 1)).to.throw(RpcError);
      }),
    );
  });

  it('that pass the check decode to what an independent decoder reads, whatever the bytes', async () => {
    let accepted = 0;
    await fc.assert(
      fc.property(mutated(values), (bytes) => {
        const fault = faultOf(bytes);
        if (fault !== undefined) {
          expect(() => decoded(bytes))
            .to.throw(RpcError)
            .with.property('reason', 'MESSAGE_UNDECODABLE');
          return;
        }
        accepted++;
        expect(printed(decoded(bytes))).to.deep.equal(printed(readReference(bytes)));
      }),
      { numRuns: 2_000 },
    );
    expect(accepted).to.be.above(100);
  });

  it('of random bytes never throw anything but MESSAGE_UNDECODABLE', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 60 }), (bytes) => {
        try {
          decoded(Buffer.from(bytes));
        } catch (error) {
          expect(error).to.be.instanceOf(RpcError).with.property('reason', 'MESSAGE_UNDECODABLE');
          expect((error as RpcError).message).to.not.include('\n');
        }
      }),
      { numRuns: 2_000 },
    );
  });

  it('cannot reach the prototype of what is decoded', () => {
    const bytes = hex('81 a9 5f5f70726f746f5f5f 81 a8 706f6c6c75746564 01');
    const value = decoded(bytes) as object;
    expect((value as { polluted?: number }).polluted).to.equal(undefined);
    expect(Object.getPrototypeOf(value)).to.equal(Object.prototype);
    expect(({} as { polluted?: number }).polluted).to.equal(undefined);
  });

  it('do not share memory with the bytes they came from', () => {
    const bytes = encoded({ data: Buffer.from('data'), text: 'text'.repeat(40) });
    const value = decoded(bytes) as { data: Buffer; text: string };
    bytes.fill(0);
    expect(value.data.toString()).to.equal('data');
    expect(value.text).to.equal('text'.repeat(40));
  });

  it('carry Set and Map, with whatever they contain', () => {
    const value = {
      tags: new Set(['a', 'b', 1, null]),
      stock: new Map<unknown, unknown>([
        ['rope', { pieces: 3, at: new Date(1_000), bytes: Buffer.from('x') }],
        [7, new Map([[true, new Set([[1, 2]])]])],
        [{ key: 1 }, undefined],
      ]),
      none: [new Set(), new Map()],
      after: 'x',
    };
    expect(decoded(encoded(value))).to.deep.equal(value);
    expect(decoded(encoded(new Map([['a', 1]])))).to.deep.equal(new Map([['a', 1]]));
  });

  it('that cannot be sent are rejected with the path to the cause, and the next one is encoded correctly', () => {
    const cycle: unknown[] = [];
    cycle.push(cycle);
    const refused: [unknown, string][] = [
      [{ items: [1, 2, 3, { callback: () => 1 }] }, 'input.items[3].callback is a function, which cannot be sent'],
      [{ 'the type': class Order {} }, 'input["the type"] is a class, which cannot be sent'],
      [[Symbol('s')], 'input[0] is a symbol, which cannot be sent'],
      [{ user: Promise.resolve(1) }, 'input.user is a promise, which cannot be sent'],
      [{ n: 2n ** 64n }, 'input.n is a bigint of more than 64 bits, which cannot be sent'],
      [{ at: new Date(Number.NaN) }, 'input.at is an invalid Date, which cannot be sent'],
      [new Map([['a', [/a/]]]), 'input[1][0] is a RegExp, which cannot be sent'],
      [new DataView(new ArrayBuffer(2)), 'input is a DataView, which cannot be sent'],
      [{ why: new TypeError('a') }, 'input.why is an Error, which cannot be sent'],
      [{ rows: (function* () {})() }, 'input.rows is an iterator, which cannot be sent'],
      [() => 1, 'input is a function, which cannot be sent'],
    ];
    for (const [value, message] of refused) {
      expect(() => encodeMessage(value), message)
        .to.throw(RpcError, message)
        .with.property('reason', 'INPUT_INVALID');
      expect(decoded(encoded({ a: 1 }))).to.deep.equal({ a: 1 });
    }
    expect(() => encodeMessage(cycle)).to.throw(RpcError, 'does it refer to itself?');
  });

  it('carry the fields of class instances, or what their toJSON returns', () => {
    class Price {
      amount = 3;
      total(): number {
        return this.amount;
      }
    }
    const url = new URL('https://example.org/');
    expect(decoded(encoded({ price: new Price(), url }))).to.deep.equal({ price: { amount: 3 }, url: url.href });
    expect(decoded(encoded([new Set([new Price(), url])]))).to.deep.equal([new Set([{ amount: 3 }, url.href])]);
  });

  it('of one encoder stay while another encodes', () => {
    const own = new MessageEncoder();
    const first = own.encode({ a: 'first' });
    encodeMessage({ b: 'second' });
    expect(decodeMessage(first.bytes, first.start, first.end)).to.deep.equal({ a: 'first' });
  });

  it('of many megabytes do not make the encoder keep their memory', () => {
    const encoder = new MessageEncoder();
    const large = encoder.encode('x'.repeat(8 * 1024 * 1024));
    expect(large.end - large.start).to.be.above(8 * 1024 * 1024);
    expect(encoder.encode(1).bytes.length).to.be.below(2 * 1024 * 1024);
  });
});

describe('the check of messages', () => {
  it('rejects nesting beyond its bound without recursing', () => {
    const nested = (depth: number) => Buffer.concat([Buffer.alloc(depth, 0x91), Buffer.of(0xc0)]);
    expect(faultOf(nested(LIMITS.messageDepthMax))).to.equal(undefined);
    expect(faultOf(nested(LIMITS.messageDepthMax + 1))).to.equal('tooDeep');
    expect(faultOf(nested(1_000_000))).to.equal('tooDeep');
    const maps = Buffer.concat([Buffer.from('8101'.repeat(100), 'hex'), Buffer.of(0xc0)]);
    expect(faultOf(maps)).to.equal('tooDeep');
  });

  it('rejects counts that the bytes cannot hold', () => {
    for (const bomb of ['dc ffff', 'dd ffffffff', 'de ffff', 'df ffffffff', 'df 80000000 01', '9f', '8f 01 01']) {
      expect(faultOf(hex(bomb)), bomb).to.equal('truncated');
    }
  });

  it('rejects lengths that the bytes cannot hold', () => {
    for (const bomb of ['d9 ff 61', 'da ffff 61', 'db ffffffff 61', 'c4 ff', 'c5 ffff', 'c6 ffffffff 00', 'bf 61']) {
      expect(faultOf(hex(bomb)), bomb).to.equal('truncated');
    }
  });

  it('rejects more values than its bound', () => {
    const flat = (count: number) => {
      const bytes = Buffer.alloc(5 + count, 0xc0);
      bytes[0] = 0xdd;
      bytes.writeUInt32BE(count, 1);
      return bytes;
    };
    expect(faultOf(flat(LIMITS.messageElementsMax - 1))).to.equal(undefined);
    expect(faultOf(flat(LIMITS.messageElementsMax))).to.equal('tooMany');
  });

  it('counts values that are slow to build several times', () => {
    const many = (count: number, item: string) => {
      const head = Buffer.from('dd00000000', 'hex');
      head.writeUInt32BE(count, 1);
      return Buffer.concat([head, Buffer.from(item.repeat(count), 'hex')]);
    };
    const max = LIMITS.messageElementsMax;
    for (const [item, cost] of [
      ['a0', 1],
      ['80', 3],
      ['d6ff00000000', 4],
      ['c400', 10],
    ] as const) {
      expect(faultOf(many(Math.floor((max - 1) / cost), item)), item).to.equal(undefined);
      expect(faultOf(many(Math.ceil((max + 1) / cost), item)), item).to.equal('tooMany');
    }
    const map = (keys: number) => pack(new Map(Array.from({ length: keys }, (_, i) => [`key ${i}`, null])));
    expect(faultOf(map(1_000))).to.equal(undefined);
    expect(faultOf(map(40_000))).to.equal(undefined);
    expect(faultOf(map(60_000))).to.equal('tooMany');
  });

  it('rejects extension types other than timestamps and undefined', () => {
    for (const allowed of ['d40000', `d6ff${'00'.repeat(4)}`, `d7ff${'00'.repeat(8)}`, `c70cff${'00'.repeat(12)}`]) {
      expect(faultOf(hex(allowed)), allowed).to.equal(undefined);
    }
    const refused = [
      'd40001',
      'd4720a',
      'd46900',
      'd50000 00',
      `d600${'00'.repeat(4)}`,
      `d700${'00'.repeat(8)}`,
      `d8ff${'00'.repeat(16)}`,
      `c70bff${'00'.repeat(11)}`,
      `c70c00${'00'.repeat(12)}`,
      'c70065',
      'c80001 65 00',
      'c900000001 78 00',
    ];
    for (const bytes of refused) expect(faultOf(hex(bytes)), bytes).to.equal('extension');
  });

  it('accepts the marks of Set and Map before an array only', () => {
    for (const good of [
      'd47300 92 01 02',
      'd47300 90',
      'd46d00 92 01 02',
      '81 01 d47300 91 01',
      'd47300 91 d47300 90',
    ]) {
      expect(faultOf(hex(good)), good).to.equal(undefined);
    }
    for (const bad of ['d47300 01', 'd47300 81 01 02', 'd47301 90', 'd47300 d47300 90', 'd46d00 91 01', 'd47300']) {
      expect(faultOf(hex(bad)), bad).to.equal('extension');
    }
    expect(faultOf(hex('81 d47300 90 01'))).to.equal('key');
  });

  it('accepts the marks of a bigint, an object and a string before their kind of value only', () => {
    const good: [string, unknown][] = [
      ['d46e00 d3 ffffffffffffffff', -1n],
      ['d46f00 92 a9 5f5f70726f746f5f5f 01', { ['__proto__']: 1 }],
      ['d47500 93 cd feff a1 61 cd d83d', '\ufeffa\ud83d'],
      ['81 d47500 91 cd d83d 01', { '\ud83d': 1 }],
    ];
    for (const [bytes, value] of good) deepStrictEqual(decoded(hex(bytes)), value);
    for (const bad of [
      'd46e00 01',
      'd46e00 a1 31',
      'd46e00 90',
      'd46f00 91 a0',
      'd47500 a0',
      'd47500 91 90',
      'd47500 91 c0',
    ]) {
      expect(faultOf(hex(bad)), bad).to.equal('extension');
    }
    for (const bad of ['d46f00 92 90 01', 'd46f00 92 c0 01', '81 d46e00 d3 0000000000000001 01']) {
      expect(faultOf(hex(bad)), bad).to.equal('key');
    }
  });

  it('accepts a large Set or Map of strings', () => {
    const numbers = (count: number) => Array.from({ length: count }, (_, i) => i);
    expect(faultOf(encoded(new Set(numbers(100_000).map(String))))).to.equal(undefined);
    expect(faultOf(encoded(new Map(numbers(50_000).map((n) => [`${n}`, n]))))).to.equal(undefined);
  });

  it('rejects the reserved byte', () => {
    expect(faultOf(hex('c1'))).to.equal('reserved');
    expect(faultOf(hex('92 01 c1'))).to.equal('reserved');
    expect(faultOf(hex('c4 01 c1'))).to.equal(undefined);
  });

  it('rejects keys that are not strings or integers', () => {
    for (const key of [
      'c0',
      'c3',
      'ca 00000000',
      'cb 0000000000000000',
      'c4 00',
      '90',
      '80',
      'd40000',
      'd6ff00000000',
    ]) {
      expect(faultOf(hex(`81 ${key} 01`)), key).to.equal('key');
      // It is allowed as a value, and in an array.
      expect(faultOf(hex(`81 01 ${key}`)), key).to.equal(undefined);
      expect(faultOf(hex(`92 01 ${key}`)), key).to.equal(undefined);
    }
    for (const key of [
      '00',
      'ff',
      'cc 01',
      'cf 0000000000000001',
      'd3 ffffffffffffffff',
      'a0',
      'd9 00',
      'db 00000000',
    ]) {
      expect(faultOf(hex(`81 ${key} 01`)), key).to.equal(undefined);
    }
  });

  it('treats an empty range as a missing message', () => {
    expect(faultOf(Buffer.alloc(0))).to.equal('truncated');
    expect(checkMessage(Buffer.of(1, 2, 3), 2, 2)).to.equal('truncated');
    expect(checkMessage(Buffer.of(1, 2, 3), 3, 2)).to.equal('truncated');
  });
});

/** Valid encodings with some bytes changed, and arrays of them: close enough to valid to be accepted at times. */
function mutated(source: fc.Arbitrary<unknown>): fc.Arbitrary<Buffer> {
  const changes = fc.array(fc.tuple(fc.nat(200), fc.nat(255)), { maxLength: 3 });
  return fc.tuple(source, changes).map(([value, list]) => {
    const bytes = encoded(value);
    for (const [at, byte] of list) if (bytes.length > 0) bytes[at % bytes.length] = byte;
    return bytes;
  });
}

function normal(value: unknown): unknown {
  if (value === 0) return 0;
  if (Array.isArray(value)) return value.map(normal);
  if (value instanceof Set) return new Set([...value].map(normal));
  if (value instanceof Map) return new Map([...value].map(([key, entry]) => [normal(key), normal(entry)]));
  if (typeof value !== 'object' || value === null || value instanceof Date || Buffer.isBuffer(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, entry]) => [key, normal(entry)]));
}

/** A text that tells types apart and hides the order of keys. */
function printed(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(printed).join()}]`;
  if (value instanceof Set) return `set ${printed([...value])}`;
  if (value instanceof Map) return `map ${printed([...value])}`;
  if (Buffer.isBuffer(value)) return `bytes ${value.toString('hex')}`;
  if (value instanceof Date) return `date ${value.getTime()}`;
  if (typeof value === 'object' && value !== null) {
    const entries = Object.entries(value).map(([key, entry]) => `${JSON.stringify(key)}:${printed(entry)}`);
    return `{${entries.sort().join()}}`;
  }
  return `${typeof value} ${String(value === 0 ? 0 : value)}`;
}
