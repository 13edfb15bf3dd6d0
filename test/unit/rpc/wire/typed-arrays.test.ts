import { deepStrictEqual } from 'node:assert';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { captureMessage, copyInput, decodeMessage, encodeMessage, joinedMessage } from '../../../../src/rpc/index.js';
import { dialectOf, FEATURES } from '../../../../src/rpc/wire/hello.js';

const encode = (value: unknown): string => joinedMessage(encodeMessage(value)).toString('hex');
const decode = (hex: string): unknown => decodeMessage(Buffer.from(hex, 'hex'), 0, hex.length / 2);

describe('typed arrays in messages', () => {
  const types = [
    Int8Array,
    Uint8ClampedArray,
    Int16Array,
    Uint16Array,
    Int32Array,
    Uint32Array,
    Float32Array,
    Float64Array,
    BigInt64Array,
    BigUint64Array,
    Float16Array,
  ];

  it('arrive as what they were, and a view without the rest of its buffer', () => {
    const { buffer } = new Uint8Array(80_000).map((_, at) => at);
    for (const [at, Type] of types.entries()) {
      expect(encode(new Type(buffer, 0, 0))).to.equal(`d41${at.toString(16)}00c400`);
      for (const length of [0, 3, 9_000]) {
        const view = new Type(buffer, 8, length);
        const [received] = decode(encode([view])) as [typeof view];
        deepStrictEqual(received, view);
        expect(received.buffer.byteLength).to.equal(view.byteLength);
      }
    }
  });

  it('are little-endian, also from another realm', () => {
    expect(encode(runInNewContext('Float32Array.of(1, -2)'))).to.equal('d41600c4080000803f000000c0');
  });

  it('are copied for interceptors when the call is made', () => {
    const vector = Float32Array.of(1);
    const copy = copyInput('unary', { vector });
    vector[0] = 2;
    deepStrictEqual(copy, { vector: Float32Array.of(1) });
  });

  it('are not sent to a peer without the feature', () => {
    const dialect = dialectOf({ features: FEATURES.filter((name) => name !== 'typed-arrays') });
    expect(() =>
      encodeMessage(captureMessage({ vector: new Float32Array(1) }, { name: 'shop.order' }), 'input', dialect),
    ).to.throw('input.vector is a Float32Array, which a peer without the feature typed-arrays cannot decode');
  });

  it('are rejected with a partial element, without a bin, with an unknown type, or as a key', () => {
    for (const hex of ['d41600c403000000', 'd41600ce7fffffff', 'd41600', 'd41b00c400', '81d41600c40001']) {
      expect(() => decode(hex), hex).to.throw('the message cannot be decoded');
    }
  });
});
