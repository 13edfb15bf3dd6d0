import { expect } from 'chai';
import { pack, unpack } from 'msgpackr';
import { SendBuffer } from '../../../../src/base/index.js';
import { appendMessage } from '../../../../src/rpc/messages/payload.js';
import { decodeMessage, type EncodedMessage, encodedBytes, MessageEncoder } from '../../../../src/rpc/wire/message.js';

const decode = ({ bytes, start, end }: EncodedMessage): unknown => decodeMessage(bytes, start, end);

describe('a message encoder', () => {
  it('keeps its message while another encoder encodes (headers are written while a payload waits)', () => {
    const payload = new MessageEncoder().encode({ text: 'a b a' });
    const headers = new MessageEncoder().encode({ currency: 'EUR', 'request-id': 'r1' });
    expect(decode(payload)).to.deep.equal({ text: 'a b a' });
    expect(decode(headers)).to.deep.equal({ currency: 'EUR', 'request-id': 'r1' });
  });

  it('leaves what the application packs with msgpackr alone', () => {
    const encoder = new MessageEncoder();
    encoder.encode('first');
    const theirs = pack({ theirs: 'x'.repeat(50) });
    encoder.encode({ ours: 'y'.repeat(500) });
    expect(unpack(theirs)).to.deep.equal({ theirs: 'x'.repeat(50) });
  });

  it('refers to the bytes of a binary message, which is copied once: when it is sent', () => {
    for (const size of [0, 1, 255, 256, 65_535, 65_536, 300_000]) {
      const value = Buffer.alloc(size, 7);
      const encoded = new MessageEncoder().encode(value);
      expect(encoded.tail).to.equal(value);
      const out = new SendBuffer();
      appendMessage(out, encoded);
      expect(out.length).to.equal(encodedBytes(encoded));
      expect(decodeMessage(out.bytes, out.start, out.end)).to.deep.equal(value);
    }
  });

  it('keeps working after a value that has no encoding, and after one larger than its buffer', () => {
    const encoder = new MessageEncoder();
    expect(() => encoder.encode(Symbol('none'))).to.throw();
    expect(decode(encoder.encode([1]))).to.deep.equal([1]);
    const long = 'x'.repeat(3_000_000);
    expect(decode(encoder.encode(long))).to.equal(long);
    expect(decode(encoder.encode([2]))).to.deep.equal([2]);
  });
});
