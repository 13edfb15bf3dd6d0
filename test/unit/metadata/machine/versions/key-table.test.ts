import { expect } from 'chai';
import * as fc from 'fast-check';
import { hashOfName, KeyTable } from '../../../../../src/metadata/machine/versions/key-table.js';

/** Names that are short or long, text or not, and often similar. */
const name = fc.oneof(
  fc.nat(40).map((n) => `k${n}`),
  fc.integer({ min: 38, max: 43 }).map((size) => 'x'.repeat(size)),
  fc.nat(5).map((n) => `ä${n}`),
);

describe('metadata/machine: the table of keys', () => {
  it('finds existing keys by name and by bytes, and adds others', async () => {
    const step = fc.record({ name, isDelete: fc.boolean() });
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 120 }), (steps) => {
        const table = new KeyTable();
        const model = new Map<string, number>();
        for (const { name: key, isDelete } of steps) {
          const known = model.get(key);
          if (isDelete && known !== undefined) {
            table.delete(known);
            model.delete(key);
          } else if (known === undefined) model.set(key, table.add(key));
          for (const [each, number] of model) {
            expect(table.find(each)).to.equal(number);
            expect(table.nameOf(number)).to.equal(each);
            expect(table.firstByteOf(number)).to.equal(each.charCodeAt(0));
            expect(table.bytesOf(number)).to.equal(each.length);
          }
          for (const each of ['k1', 'k12', 'k2', 'x'.repeat(40), 'x'.repeat(41), key]) {
            if (!/^[ -~]*$/.test(each)) continue;
            const bytes = Buffer.from(`<${each}>`);
            const found = table.findOrAdd(bytes, 1, bytes.length - 1, hashOfName(each));
            expect(found).to.equal(model.get(each) ?? table.find(each));
            model.set(each, found);
          }
        }
        expect([...table.entries()].map(([each]) => each)).to.deep.equal([...model.keys()].sort());
      }),
      { numRuns: 150 },
    );
  });
});
