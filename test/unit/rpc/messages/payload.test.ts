import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { BackgroundCompressor, compressMessage, readPayload } from '../../../../src/rpc/messages/payload.js';
import { FLAG } from '../../../../src/rpc/wire/frame.js';
import { decodeMessage, encodeMessage, joinedMessage } from '../../../../src/rpc/wire/message.js';

describe('a large message', () => {
  const packedBytes = (message: unknown): number | undefined =>
    compressMessage(encodeMessage(message), 'deflate-raw')?.length;

  it('is compressed when that makes it much smaller', () => {
    expect(packedBytes('a text with many words that come again. '.repeat(25_000))).to.be.below(100_000);
  });

  it('is left as it is when compression would take long and save little', () => {
    for (const random of [randomBytes(20_000), randomBytes(750_000)]) {
      expect([packedBytes(random), packedBytes(random.toString('base64'))]).to.deep.equal([undefined, undefined]);
    }
  });

  it('has the same payload when it is compressed in the background, where only some may wait', async () => {
    const compressor = new BackgroundCompressor();
    const encoded = encodeMessage('a text with many words that come again. '.repeat(250_000));
    const plain = Buffer.from(joinedMessage(encoded));
    const packing = compressor.compress(plain, 'gzip');
    expect([compressor.accepts(1_000), compressor.accepts(1e6), compressor.accepts(1e7)]).to.deep.equal([
      false,
      true,
      false,
    ]);
    const packed = (await packing) as Buffer;
    expect(readPayload(FLAG.COMPRESSED, packed, 0, packed.length, 2e7)).to.equal(decodeMessage(plain, 0, plain.length));
    expect(compressor.accepts(1e7)).to.equal(true);
    expect(await compressor.compress(randomBytes(750_000), 'gzip')).to.equal(undefined);
  });
});
