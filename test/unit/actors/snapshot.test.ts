import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { Snapshot } from '../../../src/actors/state/index.js';
import { decodeState, encodeState } from '../../../src/actors/store.js';
import { retainedBytes } from '../../support/heap.js';

const copyOf = (value: unknown): unknown => new Snapshot(value).copy(() => undefined);
const reloaded = (value: unknown): unknown => decodeState(encodeState(value)).state;
/** Shows classes and the order of keys too. */
const textOf = (value: unknown): string => inspect(value, { depth: null });

class Note {
  readonly content: unknown;

  constructor(content: unknown) {
    this.content = content;
  }
}

describe('a snapshot of a state', () => {
  const { value: values } = fc.letrec<{ value: unknown }>((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(fc.double(), fc.string(), fc.boolean(), fc.constantFrom(null, undefined, 7n)),
      fc.oneof(fc.date({ noInvalidDate: true }), fc.uint8Array(), fc.float32Array()),
      fc.constantFrom(
        new URL('http://a.test/'),
        { toJSON: () => [1] },
        runInNewContext('({ a: new Map([[1, [2]]]) })'),
      ),
      fc.array(tie('value'), { maxLength: 3 }),
      fc.dictionary(fc.constantFrom('a', 'b', '1000', '__proto__', 'constructor', 'toJSON'), tie('value')),
      fc.array(fc.tuple(fc.nat(5), tie('value')), { maxLength: 3 }).map((entries) => new Map(entries)),
      fc.array(fc.nat(5)).map((items) => new Set(items)),
      tie('value').map((content) => new Note(content)),
    ),
  }));

  it('reads as the state does after a reload', async () => {
    const property = fc.property(values, (value) => {
      const expected = reloaded(value);
      expect(textOf(copyOf(value))).to.equal(textOf(expected));
      deepStrictEqual(new Snapshot(value).view({}), expected);
      deepStrictEqual(reloaded(new Snapshot(value).view({})), expected);
    });
    await fc.assert(property, { numRuns: 300 });
  });

  it('rejects what cannot be saved, with its path', () => {
    const cycle: Record<string, unknown> = {};
    Object.assign(cycle, { left: cycle, right: cycle });
    expect(() => copyOf({ users: [{ greet() {} }] })).to.throw('state.users[0].greet is a function');
    expect(() => copyOf({ note: new Note(Promise.resolve()) })).to.throw('state.note.content is a promise');
    expect(() => copyOf(cycle)).to.throw('does it refer to itself?');
  });

  it('has one view for all readers, unless they could change its bytes', () => {
    const [ann, bob] = [{}, {}];
    const plain = new Snapshot({ at: new Date(0) });
    expect(plain.view(ann)).to.equal(plain.view(bob));
    const binary = new Snapshot({ bytes: Buffer.of(1) });
    expect(binary.view(ann)).to.equal(binary.view(ann)).and.not.equal(binary.view(bob));
  });

  it('keeps objects with integer keys small', () => {
    const rows = JSON.parse(`[${Array(1_600).fill('{"1000":{"a":1,"1000":1}}')}]`);
    // A dense row takes 24 kB.
    expect(retainedBytes(() => copyOf(rows))).to.be.below(rows.length * 1_500);
  });
});
