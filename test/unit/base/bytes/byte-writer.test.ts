import { expect } from 'chai';
import * as fc from 'fast-check';
import { ByteReader, ByteWriter } from '../../../../src/base/index.js';

describe('ByteWriter', () => {
  it('writes a whole number in its shortest form, up to the largest safe integer', async () => {
    const edges = Array.from({ length: 53 }, (_, bit) => [2 ** bit, 2 ** (bit + 1) - 1]).flat();
    for (const value of [...edges, ...(await fc.sample(fc.maxSafeNat(), { seed: 1 }))]) {
      const writer = new ByteWriter(1);
      writer.uint(value);
      const reader = new ByteReader(writer.copyOut());
      expect([reader.uint(), reader.isAtEnd]).to.deep.equal([value, true]);
    }
  });

  it('writes a string as its length and its UTF-8 bytes, for any content and length', async () => {
    const ascii = fc.string({ maxLength: 300 });
    const any = fc.string({ unit: 'grapheme', maxLength: 140 });
    const edge = fc
      .tuple(fc.integer({ min: 125, max: 130 }), fc.constantFrom('', 'ä', '€'))
      .map(([size, end]) => 'x'.repeat(size) + end);
    await fc.assert(
      fc.property(fc.array(fc.oneof(ascii, any, edge), { maxLength: 6 }), (texts) => {
        const writer = new ByteWriter(16);
        for (const text of texts) writer.text(text);
        const expected = new ByteWriter(16);
        for (const text of texts) expected.data(Buffer.from(text));
        const bytes = writer.copyOut();
        expect(bytes.equals(expected.copyOut())).to.equal(true);
        const reader = new ByteReader(bytes);
        for (const text of texts) expect(reader.text()).to.equal(text);
        expect(reader.isAtEnd).to.equal(true);
      }),
    );
  });
});
