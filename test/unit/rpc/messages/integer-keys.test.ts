import { deepStrictEqual } from 'node:assert';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { parseMessage, toJsonForm } from '../../../../src/http/browser/json-form.js';
import { toPlain } from '../../../../src/observability/json.js';
import { copyInput } from '../../../../src/rpc/channel/capture.js';
import { DIALECT } from '../../../../src/rpc/wire/marks.js';
import { pack, unpack } from '../../../../src/worker/threads/values.js';
import { retainedBytes } from '../../../support/heap.js';
import { assertIdentical, received, sent } from './packed/codec.js';

const posted = (rows: object[]) => structuredClone(pack(rows, () => undefined));
const COPIES: Record<string, (rows: object[]) => unknown> = {
  'the packed format': (rows) => received(sent(rows)),
  MessagePack: (rows) => received(sent(rows, DIALECT.TYPED_ARRAYS)),
  'parsed JSON': (rows) => parseMessage(JSON.stringify(rows)),
  'the JSON form': toJsonForm,
  'printed JSON': toPlain,
  "an interceptor's input": (rows) => copyInput('unary', rows),
  'a pool': (rows) => unpack(posted(rows), () => undefined),
};
const ROWS = 1_600;
/** A dense row takes 12 kB or more, and a sparse one about 250 bytes. */
const BYTES_MAX = ROWS * 1_500;

describe('objects with integer keys', () => {
  const kinds = '{"1000":1},{"a":1,"1000":1},{"0":1,"500":1,"1500":1,"2500":1},{"7":{"1000":1}}';
  const rows = JSON.parse(`[${Array(ROWS / 4).fill(kinds)}]`);
  const keys = fc.oneof(
    fc.nat(2_000).map(String),
    fc.constantFrom('a', '', '__proto__', 'isObject', '0100', '-100', '1000000000'),
  );
  const objects = fc.dictionary(keys, fc.oneof(fc.nat(), fc.dictionary(keys, fc.nat())));

  for (const [where, copy] of Object.entries(COPIES)) {
    it(`stay small and unchanged in ${where}`, async () => {
      expect(retainedBytes(() => copy(rows))).to.be.below(BYTES_MAX);
      const values = fc.array(objects, { maxLength: 2 }).map((value) => JSON.parse(JSON.stringify(value)));
      await fc.assert(
        fc.property(values, (value) => assertIdentical(copy(value), value)),
        { numRuns: 30 },
      );
    });
  }

  it('stay small on their way to a thread', () => {
    expect(retainedBytes(() => posted(rows))).to.be.below(BYTES_MAX);
  });

  const ENCODINGS = {
    'an integer': '81 cd03e8 01',
    'an int 64 in a map 32': 'df00000001 d300000000000003e8 01',
    'a str 16': '81 da000431303030 01',
    'a marked string': '81 d47500 92 31 a3303030 01',
    'in a marked object': 'd46f00 92 cd03e8 01',
  };
  const decode = (hex: string): unknown => received(Buffer.from(hex.replaceAll(' ', ''), 'hex'));
  for (const [kind, hex] of Object.entries(ENCODINGS)) {
    it(`stay small if the key is ${kind}`, () => {
      deepStrictEqual(decode(hex), { 1000: 1 });
      expect(retainedBytes(() => decode(hex), ROWS)).to.be.below(BYTES_MAX / ROWS);
    });
  }

  it('are decoded if a nested one comes first, and have an unmarked __proto__ renamed', () => {
    deepStrictEqual(decode('82 a95f5f70726f746f5f5f 816401 6402'), { __proto_: { 100: 1 }, 100: 2 });
  });

  it("are rejected with the receiver's own mark", () => {
    expect(() => decode('d47c00 92 01 01')).to.throw('unsupported extension');
  });
});
