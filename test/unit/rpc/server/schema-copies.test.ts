import type { StandardSchemaV1 } from '@standard-schema/spec';
import { expect } from 'chai';
import * as v from 'valibot';
import { denseBytes } from '../../../../src/base/index.js';
import { parseMessage } from '../../../../src/http/browser/json-form.js';
import { boundCopies } from '../../../../src/rpc/server/schema-copies.js';
import { retainedBytes } from '../../../support/heap.js';

const Rows = v.array(v.record(v.string(), v.number()));
const Frozen = v.array(
  v.pipe(
    Rows.item,
    v.transform((row) => Object.freeze(row)),
  ),
);
const validate = (schema: StandardSchemaV1, message: unknown) => schema['~standard'].validate(message);
const rowsOf = (row: string, count: number) => parseMessage(`[${Array(count).fill(row)}]`) as object[];
const check = (schema: StandardSchemaV1, message: unknown) =>
  boundCopies(message, () => validate(schema, message)) as StandardSchemaV1.Result<unknown>;
/** Per row: its fixed size, and the error of the measurement. A dense `{ 1000: 1 }` takes 12,000. */
const NOISE_BYTES = 3_000;

describe('the copies that a schema makes of objects with integer keys', () => {
  it('take no more memory than their estimate', () => {
    const shapes = [
      [500],
      [1023],
      [1024],
      [2023, 2024],
      [5, 1040],
      [1000, 2500],
      [1000, 2200, 3320],
      [1000, 2500, 4700],
    ];
    for (const keys of shapes) {
      const rows = rowsOf(`{${keys.map((key) => `"${key}":1`)}}`, 500);
      const bytes = retainedBytes(() => validate(Rows, rows)) / rows.length;
      expect(bytes, String(keys)).to.be.below(denseBytes(rows[0] as object) + NOISE_BYTES);
    }
  });

  it('are rejected before the schema runs if they would be too large, wherever the objects are', () => {
    const rows = rowsOf('{"1000":1}', 6_000);
    const schema = v.custom(() => expect.fail('the schema has run'));
    for (const message of [rows, { constructor: 1, rows }, new Map([[rows, 1]]), new Set(rows), { 7: [{ rows }] }]) {
      expect(check(schema, message).issues?.[0]?.message).to.match(/takes 70 MiB, but the limit is 64 MiB; send fewer/);
    }
  });

  it('are allowed for rows that are keyed by years, status codes or small ids', () => {
    const sizes = { '{"2023":1,"2024":2}': 20_000, '{"200":1,"404":2,"500":3}': 10_000, '{"7":1,"42":2}': 20_000 };
    for (const [row, count] of Object.entries(sizes)) {
      expect(check(Rows, rowsOf(row, count)).issues, row).to.equal(undefined);
    }
  });

  it('are small again afterwards, so that those of many messages fit in memory', () => {
    const rows = rowsOf('{"1000":1}', 40);
    // Many messages, because a background job of the JIT compiler can keep the dense copy of one alive.
    for (const schema of [Rows, Frozen]) {
      expect(retainedBytes(() => check(schema, rows), 40) / rows.length).to.be.below(NOISE_BYTES);
    }
  });

  it('keep their content, also if the schema is asynchronous or freezes them', async () => {
    const rows = rowsOf('{"1000":1,"1000000000":2,"a":3},{"1000":1}', 1);
    for (const schema of [Rows, v.arrayAsync(Rows.item), Frozen]) {
      expect(await check(schema, rows)).to.have.deep.property('value', rows);
    }
  });

  it('do not keep a schema from stripping a cycle from an output', () => {
    const output: Record<string, unknown> = { id: 1 };
    Object.assign(output, { left: output, right: output });
    expect(check(v.object({ id: v.number() }), output)).to.have.deep.property('value', { id: 1 });
  });
});
