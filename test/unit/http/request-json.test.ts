import { expect } from 'chai';
import * as fc from 'fast-check';
import { parseMessage } from '../../../src/http/browser/index.js';
import { parseRequestJson } from '../../../src/http/request-json.js';

describe('the JSON of a request', () => {
  const changed = [
    ['1234567890123456789', '{"$bigint":"1234567890123456789"}'],
    ['-9007199254740993', 'would change to -9007199254740992'],
    ['9007199254740993.0', 'would change'],
    ['9007199254740993.5', 'send it as a string'],
    ['1152921504606846976', 'would change to 1152921504606847000'],
    ['1E400', 'would change to Infinity'],
    ['{"$date":"2026-02-30T00:00:00Z"}', 'a time that exists'],
    ['{"$date":"2026-04-31T23:00:00-05:00"}', 'a time that exists'],
    ['{"$date":"2026-02T12:00Z"}', 'a time that exists'],
    ['{"$date":"2026-02-29T00:00:00.123456Z"}', 'a time that exists'],
    ['{"$map":[[1,2],[1,3]]}', 'occurs twice'],
    ['{"$bigint":"18446744073709551616"}', '64 bits'],
    ['{"$date":"2026-01-01 00:00:00"}', 'with an offset'],
    ['{"$bytes":"*"}', 'base64'],
    ['1,"\\u0069d" :2', 'occurs twice'],
    ['1,"id":1,"id":"1","b":2', 'occurs twice'],
    ['{"a":[1]},"id":{"a":[2]}', 'occurs twice'],
    ['9007199254740993,"id":9007199254740992', 'would change'],
  ];
  for (const [json, why] of changed) {
    it(`rejects ${json} with its path`, () => {
      const parse = () => parseRequestJson(`{"a":"\\"[,","rows":[[1,2],{"id":${json}}]}`);
      expect(parse)
        .to.throw(/^rows\.1\.id: /)
        .with.property('message')
        .that.includes(why);
    });
  }

  const accepted: readonly (readonly [string, unknown])[] = [
    ['0.33333333333333333333', 1 / 3],
    ['-0.99999999999999999999', -1],
    ['3.14159265358979323846264338327950288E0', Math.PI],
    ['1e-400', 0],
    ['{"$date":"2026-01-02T03:04:05.123456+00:00"}', new Date('2026-01-02T03:04:05.123Z')],
    ['{"$date":"2026-12-31T23:59:59.999999999Z"}', new Date('2026-12-31T23:59:59.999Z')],
    ['{"$date":"2026-01-02T03:04:05.012345678901Z"}', new Date('2026-01-02T03:04:05.012Z')],
    ['{"$date":"+002026-01-02T24:00Z"}', new Date('2026-01-03T00:00:00Z')],
    ['{"a":1,"b":{},"a": 1.0 }', { a: 1, b: {} }],
    ['{"a":{"b":[1,"},"]}, "a": {"b":[1,"},"]}}', { a: { b: [1, '},'] } }],
    ['{"$map":[[1,[2]],[1,[2]]]}', new Map([[1, [2]]])],
  ];
  for (const [json, value] of accepted) {
    it(`reads ${json} at JavaScript's precision, also in a browser`, () => {
      expect([parseRequestJson(json), parseMessage(json)]).to.deep.equal([value, value]);
    });
  }

  it('rejects a repeated key whatever precedes its colon, and whatever the strings contain', () => {
    for (const key of ['"a"', '"a" ', '"a"\n', '"a"\t', '"a"\r', '"\\\\"', '"__proto__"', '"7"']) {
      for (const other of ['1', '"a:b"', '"\\":"', '" :"']) {
        expect(() => parseRequestJson(`{${key}:${other},${key}:2}`), key + other).to.throw('occurs twice');
        expect(parseRequestJson(`{${key}:${other}}`)).to.deep.equal(JSON.parse(`{${key}:${other}}`));
      }
    }
  });

  it('is never read in the local time zone', () => {
    expect(() => parseRequestJson('{"$date":"2026-01-01T00:00:00"}')).to.throw('with an offset');
  });

  it('accepts every double, however many digits are printed', async () => {
    const doubles = fc.double({ noNaN: true, noDefaultInfinity: true }).filter((value) => value !== 0);
    await fc.assert(
      fc.property(doubles, (value) => {
        const forms = [String(value), value.toExponential(16), value.toExponential(18).toUpperCase()];
        expect(parseRequestJson(`[${forms}]`)).to.deep.equal([value, value, value]);
      }),
    );
  });

  it('accepts any JSON that JavaScript writes, leap days and padded fractions', async () => {
    await fc.assert(
      fc.property(fc.json(), (text) => void expect(parseRequestJson(text)).to.deep.equal(JSON.parse(text))),
    );
    const date = parseRequestJson('{"$date":"2024-02-29T23:30:00.120000-01:00"}');
    expect(date).to.deep.equal(new Date('2024-03-01T00:30:00.120Z'));
  });

  it('accepts dates as Python, Java and PostgreSQL print them', () => {
    for (const $date of ['2026-02-03 06:05:06+02:00', '2026-02-03T09:35:06+0530', '2026-02-03 04:05:06+00']) {
      expect(parseRequestJson(JSON.stringify({ $date }))).to.deep.equal(new Date('2026-02-03T04:05:06Z'));
    }
  });

  it('skips a byte order mark, and names other encodings', () => {
    expect(parseRequestJson(Buffer.from('\ufeff"ä"'))).to.equal('ä');
    expect(() => parseRequestJson(Buffer.from('\ufeff{}', 'utf16le'))).to.throw('UTF-16');
    expect(() => parseRequestJson(Buffer.from('"ä"', 'latin1'))).to.throw('not valid UTF-8');
  });
});
