import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import { digestOf, type InputMatch, matchInput } from '../../../src/jobs/broker/input-digest.js';
import type { JobRecord } from '../../../src/jobs/broker/record.js';
import { toBytes } from '../../../src/jobs/protocol/messages.js';

for (const state of ['waiting', 'succeeded'] as const) {
  describe(`the input of a ${state} job`, () => {
    function match(first: unknown, second: unknown): InputMatch {
      const stored = toBytes(first, 'input');
      const record = { state, requestId: 1 } as JobRecord;
      if (state === 'succeeded') record.inputDigest = digestOf(record, stored);
      return matchInput(record, () => stored, toBytes(second, 'input'));
    }

    for (const size of [1, 600, 5_000, LIMITS.jobMessageBytesMax - 5]) {
      it(`differs from one of ${size} bytes in which any single byte differs`, () => {
        const data = Buffer.alloc(size);
        expect(match(data, Buffer.from(data))).to.equal('identical');
        for (const at of [0, size >> 1, size - 1]) {
          expect(match(data, Buffer.from(data).fill(1, at, at + 1)), `byte ${at}`).to.equal('different');
        }
      });
    }

    const text = 'x'.repeat(4_000);
    const cases: [string, unknown, unknown, InputMatch][] = [
      ['sorted keys', { b: 2, a: 1 }, { a: 1, b: 2 }, 'reordered'],
      ['unsorted keys', { a: 1, b: 2 }, { b: 2, a: 1 }, 'reordered'],
      ['nested keys', [{ c: { b: 2, c: 3, a: 1 } }], [{ c: { c: 3, a: 1, b: 2 } }], 'reordered'],
      ['keys around a large value', { text, a: 1 }, { a: 1, text }, 'reordered'],
      ['a value after a large one', { text, z: 1, a: 1 }, { a: 1, text, z: 2 }, 'different'],
      ['swapped values', { a: 1, b: 2 }, { b: 1, a: 2 }, 'different'],
      ['swapped items', [1, 2], [2, 1], 'different'],
      ['a number as text', { a: 1 }, { a: '1' }, 'different'],
      ['another date', { at: new Date(1) }, { at: new Date(2) }, 'different'],
      ['another Map', new Map([['a', 1]]), new Map([['a', 2]]), 'different'],
      ['a Buffer for a Uint8Array', { data: Uint8Array.of(1) }, { data: Buffer.of(1) }, 'identical'],
    ];
    for (const [name, first, second, expected] of cases) {
      it(`is ${expected} with ${name}`, () => expect(match(first, second)).to.equal(expected));
    }
  });
}
