import { readFileSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { RpcError } from '../../../../../src/base/index.js';
import { captureMessage, isSmallMessage } from '../../../../../src/rpc/messages/encoding.js';
import { compressMessage, messageBytes, readPayload } from '../../../../../src/rpc/messages/payload.js';
import { FLAG } from '../../../../../src/rpc/wire/frame.js';
import { DIALECT } from '../../../../../src/rpc/wire/marks.js';
import {
  decodeMessage,
  type EncodedMessage,
  encodeMessage,
  joinedMessage,
} from '../../../../../src/rpc/wire/message.js';
import { assertIdentical, envelope, packed, received, sent } from './codec.js';

const ROWS = Array.from({ length: 1_000 }, (_, at) => ({ 'a rather long key': at % 100 }));

describe('the packed format', () => {
  it('has the bytes of the example in its specification', () => {
    const source = readFileSync('src/rpc/wire/packed-format.ts', 'utf8');
    const example = /```(.*?)```/s.exec(source)?.[1]?.replace(/^ \* +/gm, '') ?? '';
    const hex = example
      .match(/^([0-9a-f]{2} )+/gm)
      ?.join('')
      .replaceAll(' ', '');
    expect(
      packed([
        { id: 1, to: 'Zoë' },
        { id: 2, to: 'Al' },
      ]).toString('hex'),
    ).to.equal(hex);
  });

  it('does not depend on earlier messages', () => {
    const first = packed(ROWS);
    received(packed({ other: 'keys' }));
    expect(packed(ROWS).equals(first)).to.equal(true);
    assertIdentical(received(first), ROWS);
  });

  it('reuses the slots in a message with many shapes', () => {
    const rows = Array.from({ length: 300 }, (_, at) => [{ id: at }, { [`k${at % 70}`]: { [`k${at % 70}`]: at } }]);
    assertIdentical(received(packed(rows)), rows);
  });

  it('carries values that outgrow its buffer', () => {
    const value = { a: 'ä'.repeat(70_000), b: Buffer.alloc(2_000_000, 1), c: Array(70_000).fill('short text') };
    expect(received(packed(value))).to.deep.equal(value);
  });

  it('is neither written nor read where messages are stored', () => {
    const stored = Buffer.from(joinedMessage(encodeMessage(ROWS)));
    expect(stored.equals(sent(ROWS, DIALECT.TYPED_ARRAYS))).to.equal(true);
    const bytes = packed(ROWS);
    expect(() => decodeMessage(bytes, 0, bytes.length)).to.throw(RpcError, 'unsupported extension');
  });

  it('leaves a key to MessagePack if a frozen Object.prototype forbids its assignment', () => {
    const value = { valueOf: 1 };
    const expected = sent(value, DIALECT.TYPED_ARRAYS);
    Object.defineProperty(Object.prototype, 'valueOf', { writable: false });
    try {
      expect(sent(captureMessage(value, { name: 'shop.order' }), DIALECT.TYPED_ARRAYS)).to.deep.equal(expected);
      expect(() => received(sent(value))).to.throw(RpcError, 'cannot be decoded');
    } finally {
      Object.defineProperty(Object.prototype, 'valueOf', { writable: true });
    }
  });

  it('reports a message as undecodable if a frozen Object.prototype forbids one of its keys', () => {
    const bytes = envelope('de 0001 a7 01', 'valueOf');
    assertIdentical(received(bytes), { valueOf: 1 });
    Object.defineProperty(Object.prototype, 'valueOf', { writable: false });
    try {
      expect(() => received(bytes))
        .to.throw(RpcError, 'valueOf')
        .with.property('reason', 'MESSAGE_UNDECODABLE');
    } finally {
      Object.defineProperty(Object.prototype, 'valueOf', { writable: true });
    }
  });

  it('does not make a large input count as small', () => {
    const input = captureMessage(ROWS, { name: 'shop.order' });
    expect(isSmallMessage(input, 20_000)).to.equal(false);
    expect(isSmallMessage(input, 23_000)).to.equal(true);
  });

  it('counts the keys that it omits against the size limit', () => {
    const bytes = packed(ROWS);
    expect(bytes.length).to.be.below(4_000);
    expect(messageBytes(0, bytes, 0, bytes.length)).to.equal(sent(ROWS, DIALECT.TYPED_ARRAYS).length + 14);
    expect(() => received(bytes, 20_000)).to.throw(RpcError, 'larger than the 20000 bytes allowed');
  });

  it('counts them in a compressed payload too', () => {
    const payload = compressMessage(captureMessage(ROWS, { name: 'shop.order' }) as EncodedMessage, 'gzip') as Buffer;
    const read = (bytesMax: number) => readPayload(FLAG.COMPRESSED, payload, 0, payload.length, bytesMax);
    expect(read(30_000)).to.deep.equal(ROWS);
    expect(() => read(20_000)).to.throw(RpcError, 'larger than the 20000 bytes allowed');
    payload.writeUInt32BE(4_000, 1);
    expect(() => read(20_000)).to.throw(RpcError, 'larger than its compressed payload declares');
  });

  it('does not keep a message alive through one of its strings or keys', () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc');
    const heapBytes = (): number => {
      collect();
      return process.memoryUsage().heapUsed;
    };
    const filler = Array(1_000).fill('x'.repeat(200));
    const before = heapBytes();
    const kept = Array.from({ length: 200 }, (_, at) => {
      const small = { [`a key of the message ${at}`]: [12, 13, 255, 256].map((length) => 's'.repeat(length)) };
      return (received(packed([small, filler])) as unknown[])[0];
    });
    // The texts have 40 MB.
    expect(heapBytes() - before).to.be.below(10_000_000);
    expect(kept).to.have.length(200);
  });

  const INVALID: readonly (readonly [string, Buffer, string])[] = [
    ['a missing end', envelope('a2', 'ab').subarray(0, -1), 'truncated'],
    ['bytes after the extension', Buffer.concat([envelope('01'), Buffer.of(1)]), 'trailing'],
    ['a second value', envelope('01 01'), 'trailing'],
    ['unused text', envelope('a1', 'ab'), 'trailing'],
    ['a string beyond the text', envelope('a3', 'ab'), 'truncated'],
    ['a value that reaches into the text', envelope('cd 01', 'ab'), 'truncated'],
    ['a huge array', envelope('dd ff ff ff ff'), 'truncated'],
    ['a huge binary', envelope('c6 ff ff ff ff'), 'truncated'],
    ['an empty slot', envelope('c1 00'), 'undefined shape'],
    ['too small a size', envelope('92 de 00 01 a1 01 c1 00 02', 'a', 2), 'size is wrong'],
    ['too large a size', envelope('92 de 00 01 a1 01 c1 00 02', 'a', 4), 'size is wrong'],
    ['the key __proto__', envelope('de 00 01 a9 90', '__proto__'), '__proto__'],
    ['an array as a key', envelope('de 00 01 90 01'), 'not a string'],
    ['deep arrays', envelope(`${'91'.repeat(65)}01`), 'nested deeper'],
    ['deep objects', envelope(`${'de0001a0'.repeat(65)}01`), 'nested deeper'],
    ['half an entry of a Map', envelope('d4 6d 00 91 01'), 'type marker'],
    ['too many numbers in a Set', envelope(`d4 73 00 dc 08 01 ${'01'.repeat(2_049)}`), '2049 entries exceed'],
    ['an unknown extension', envelope('d4 72 00 90'), 'unsupported extension'],
    ['another packed message', envelope(envelope('01').toString('hex')), 'unexpected byte 0xc9'],
  ];
  for (const [what, bytes, text] of INVALID) {
    it(`rejects a message with ${what}`, () => {
      expect(() => received(bytes))
        .to.throw(RpcError, text)
        .with.property('reason', 'MESSAGE_UNDECODABLE');
    });
  }
});

describe('a getter in a message', () => {
  const DIALECTS = [DIALECT.PACKED, DIALECT.TYPED_ARRAYS];

  it('may send another message, whatever the formats of both', () => {
    for (const inner of [{ inner: 'message' }, 'text', Buffer.from('bytes'), new Float32Array(2)]) {
      for (const innerDialect of DIALECTS) {
        const outer = {
          before: 'a',
          get echo() {
            assertIdentical(received(sent(inner, innerDialect)), inner);
            return 1;
          },
          after: 'b',
        };
        for (const dialect of DIALECTS)
          assertIdentical(received(sent(outer, dialect)), { before: 'a', echo: 1, after: 'b' });
      }
    }
  });

  it('may delete a later key', () => {
    const value = {
      get first() {
        return Reflect.deleteProperty(this, 'second');
      },
      second: 2,
      third: 3,
    };
    assertIdentical(received(sent(value)), { first: true, third: 3 });
  });
});
