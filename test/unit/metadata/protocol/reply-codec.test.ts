import { expect } from 'chai';
import * as fc from 'fast-check';
import { decodeReply, readPutReply } from '../../../../src/metadata/protocol/reply-codec.js';
import { encodePutReply, encodeReply, putReplyBytes } from '../../../../src/metadata/protocol/reply-encoder.js';

describe('metadata/protocol: the reply to a plain put', () => {
  it('has the same bytes as the general encoder makes, and the length that is counted for it', async () => {
    const edges = Array.from({ length: 8 }, (_, i) => 0x80 ** i).flatMap((scale) => [scale - 1, scale, scale + 1]);
    const revision = fc.oneof(fc.maxSafeNat(), fc.nat(300), fc.constantFrom(...edges, Number.MAX_SAFE_INTEGER));
    await fc.assert(
      fc.property(revision, (at) => {
        const bytes = encodePutReply(at);
        const long = encodeReply({ revision: at, answer: { type: 'put', previous: undefined } });
        expect(Buffer.compare(bytes, long)).to.equal(0);
        expect(putReplyBytes(at)).to.equal(bytes.length);
        const inside = Buffer.concat([Buffer.from('ab'), bytes, Buffer.from('c')]);
        expect(readPutReply(inside, 2, inside.length - 1)).to.equal(at);
      }),
    );
  });

  it('is decoded like any reply, and other bytes are not mistaken for it', async () => {
    const item = { key: 'k', value: Buffer.from('v'), createRevision: 1, modRevision: 2, version: 3, lease: 0 };
    const others = [
      encodeReply({ revision: 7, answer: { type: 'put', previous: item } }),
      encodeReply({ revision: 7, answer: { type: 'revoked', keys: 0 } }),
      encodeReply({ revision: 7, answer: { type: 'error', reason: 'KV_FULL', message: '' } }),
    ];
    for (const bytes of others) expect(readPutReply(bytes, 0, bytes.length)).to.equal(-1);
    const padded = Buffer.from([1, 0x80, 0, 0, 0]);
    expect(readPutReply(padded, 0, padded.length), 'its number is not in its shortest form').to.equal(-1);
    const short = fc.uint8Array({ maxLength: 12 });
    const near = fc.tuple(fc.maxSafeNat(), fc.nat(12), fc.nat(255)).map(([revision, at, byte]) => {
      const bytes = Buffer.from(encodePutReply(revision));
      if (at < bytes.length) bytes[at] = byte;
      return bytes;
    });
    await fc.assert(
      fc.property(fc.oneof(short, near), (bytes) => {
        const revision = readPutReply(bytes, 0, bytes.length);
        if (revision >= 0)
          expect(decodeReply(bytes)).to.deep.equal({ revision, answer: { type: 'put', previous: undefined } });
      }),
    );
  });
});
