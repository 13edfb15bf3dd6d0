import { deepStrictEqual } from 'node:assert';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { parseMessage, stringifyMessage } from '../../../../src/http/browser/index.js';
import { fromJsonForm, toJsonForm } from '../../../../src/http/browser/json-form.js';

const TAGS = ['$bytes', '$date', '$bigint', '$number', '$undefined', '$set', '$map', '$object', '$Int8Array'];

describe('the JSON form of messages', () => {
  const forms: readonly (readonly [unknown, string])[] = [
    [{ a: [1, 'b', null, true] }, '{"a":[1,"b",null,true]}'],
    [new Uint8Array([104, 105, 255]), '{"$bytes":"aGn/"}'],
    [Float32Array.of(7, 1, -2).subarray(1), '{"$Float32Array":"AACAPwAAAMA="}'],
    [new Date(86_400_001), '{"$date":"1970-01-02T00:00:00.001Z"}'],
    [-(2n ** 63n), '{"$bigint":"-9223372036854775808"}'],
    [[Number.NaN, -0, -1 / 0], '[{"$number":"NaN"},{"$number":"-0"},{"$number":"-Infinity"}]'],
    [undefined, '{"$undefined":true}'],
    [new Set([1n]), '{"$set":[{"$bigint":"1"}]}'],
    [new Map([[1, 'a']]), '{"$map":[[1,"a"]]}'],
    [{ $date: 'mine' }, '{"$object":{"$date":"mine"}}'],
    [{ $date: 'mine', other: 1 }, '{"$date":"mine","other":1}'],
    [{ $gt: 1 }, '{"$gt":1}'],
  ];
  for (const [value, json] of forms) {
    it(`writes and reads ${json}`, () => {
      expect(stringifyMessage(value)).to.equal(json);
      deepStrictEqual(parseMessage(json), value);
    });
  }

  it("keeps every message, also one whose keys are the form's tags", async () => {
    const key = fc.constantFrom(...TAGS, '__proto__', 'toJSON', 'constructor', 'a');
    const { message } = fc.letrec((tie) => ({
      message: fc.oneof(
        { maxDepth: 4 },
        fc.oneof(
          fc.constantFrom('', '$date', '\ufeff\ud800"'),
          fc.double(),
          fc.boolean(),
          fc.bigInt(-(2n ** 63n), 2n ** 64n - 1n),
        ),
        fc.oneof(fc.uint8Array(), fc.date({ noInvalidDate: true })),
        fc.oneof(fc.int8Array(), fc.uint8ClampedArray(), fc.int16Array(), fc.uint16Array(), fc.int32Array()),
        fc.oneof(fc.uint32Array(), fc.float32Array(), fc.float64Array(), fc.bigInt64Array(), fc.bigUint64Array()),
        fc.array(fc.option(tie('message'), { nil: undefined }), { maxLength: 3 }),
        fc.array(fc.tuple(key, tie('message')), { maxLength: 2 }).map((entries) => Object.fromEntries(entries)),
        fc.array(fc.tuple(tie('message'), tie('message')), { maxLength: 2 }).map((entries) => new Map(entries)),
        fc.array(tie('message'), { maxLength: 2 }).map((items) => new Set(items)),
      ),
    }));
    const roundTrip = fc.property(message, (value) => deepStrictEqual(parseMessage(stringifyMessage(value)), value));
    await fc.assert(roundTrip, { numRuns: 300 });
  });

  it('copies only what differs from its JSON form, and changes neither', () => {
    const message = { rows: [{ id: 1 }], times: [new Date(0)], ['__proto__']: 1n };
    const json = toJsonForm(message) as typeof message;
    const text = JSON.stringify(json);
    const back = fromJsonForm(json) as typeof message;
    deepStrictEqual(back, { rows: [{ id: 1 }], times: [new Date(0)], ['__proto__']: 1n });
    deepStrictEqual(message, back);
    expect(JSON.stringify(json)).to.equal(text);
    expect(back.rows).to.equal(message.rows);
  });

  it('escapes an object that looks like a tag once its undefined fields are left out', () => {
    expect(parseMessage(stringifyMessage({ $bigint: '1', b: undefined }))).to.deep.equal({ $bigint: '1' });
  });

  it('handles byte arrays that exceed the argument limit of a function', () => {
    const bytes = Buffer.alloc(300_001, 'abc\xff', 'latin1');
    expect(stringifyMessage(bytes)).to.equal(`{"$bytes":"${bytes.toString('base64')}"}`);
  });

  it('rejects invalid contents of tags, deep nesting and keys that could collide', () => {
    const invalid = [
      { $bytes: '*' },
      { $date: '2026-01-01T00:00:00' },
      { $date: '2026-13-01T00:00:00Z' },
      { $bigint: '1'.repeat(21) },
      { $Float32Array: 'AAAA' },
      { $bigint: 1 },
      { $number: '1' },
      { $undefined: false },
      { $set: {} },
      { $map: [[1]] },
      { $object: [] },
      { $set: Array.from({ length: 2_049 }, () => 1) },
    ];
    for (const json of invalid) expect(() => parseMessage(JSON.stringify(json))).to.throw(TypeError);
    expect(() => parseMessage(`${'['.repeat(1_000)}${']'.repeat(1_000)}`)).to.throw('nested deeper than 64');
  });

  it('rejects values that would be lost in transit', () => {
    const cycle: unknown[] = [];
    cycle.push(cycle);
    for (const value of [() => 1, Symbol('a'), new Error('a'), new DataView(new ArrayBuffer(1)), new Blob([]), cycle]) {
      expect(() => stringifyMessage({ value })).to.throw(TypeError);
    }
  });
});
