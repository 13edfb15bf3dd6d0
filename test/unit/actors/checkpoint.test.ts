import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { expect } from 'chai';
import fc from 'fast-check';
import { Adoption } from '../../../src/actors/state/adoption.js';
import { Checkpoint } from '../../../src/actors/state/checkpoint.js';
import { decodeState, encodeState } from '../../../src/actors/store.js';

const KINDS = { withMap: true, withSet: true, withNullPrototype: true, maxDepth: 3 };
const key = fc.constantFrom('a', 'b', '1', '__proto__', 'constructor');
const textOf = (value: unknown): string => inspect(value, { depth: null });

/** Changes every object in a value. */
function damage(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const item of value instanceof Map || value instanceof Set ? [...value] : Object.values(value)) damage(item);
  if (value instanceof Map) value.set('new', 1).delete([...value.keys()][0]);
  else if (value instanceof Set) value.add('new').delete([...value][0]);
  else if (value instanceof Date) value.setTime(1);
  else if (ArrayBuffer.isView(value)) new Uint8Array(value.buffer).fill(9);
  else if (Array.isArray(value)) value.unshift('new');
  else Reflect.deleteProperty(Object.assign(value, { new: 1 }), Object.keys(value)[0]!);
}

describe('a checkpoint', () => {
  it('restores and copies any value, with the order of its keys', () => {
    fc.assert(
      fc.property(fc.anything({ ...KINDS, key, withDate: true, withTypedArray: true }), (value) => {
        const [before, checkpoint] = [textOf(value), new Checkpoint(value)];
        damage(value);
        const copy = checkpoint.copy();
        checkpoint.restore();
        expect(textOf(value)).to.equal(before);
        damage(value);
        expect(textOf(copy)).to.equal(before);
      }),
    );
  });

  it('adopts a saved value in the form that a reload gives, apart from prototypes that it keeps', () => {
    fc.assert(
      fc.property(fc.anything({ ...KINDS, key }), fc.boolean(), (part, keepsInstances) => {
        const value = [part, part];
        const stored = encodeState(value);
        const adoption = new Adoption(keepsInstances);
        expect(adoption.adopt(new Checkpoint(value), value, decodeState(stored).state)).to.equal(value);
        deepStrictEqual(keepsInstances ? structuredClone(value) : value, decodeState(stored).state);
      }),
    );
  });

  it('adopts a getter as the value that a reload gives', () => {
    const cart = {
      items: ['tea'],
      get count() {
        return this.items.length;
      },
    };
    expect(new Adoption(true).adopt(new Checkpoint(cart), cart, decodeState(encodeState(cart)).state)).to.equal(cart);
    cart.items.push('milk');
    expect(cart.count).to.equal(1);
  });

  it('restores class instances and cycles, but not handles', () => {
    const wallet = new (class {
      cents = 1;
    })();
    const socket = new (class {
      sent = 0;
      onData = () => 1;
    })();
    const state: unknown[] = [wallet, socket];
    state.push(state);
    const checkpoint = new Checkpoint(state);
    [wallet.cents, socket.sent, state.length] = [2, 2, 0];
    checkpoint.restore();
    expect([wallet.cents, socket.sent, state[2] === state]).to.deep.equal([1, 2, true]);
  });

  it('does not restart a loop over a collection that is saved in it', () => {
    const state = new Map([
      ['a', { n: 1 }],
      ['b', { n: 2 }],
    ]);
    const seen: string[] = [];
    for (const [name] of state) {
      if (seen.push(name) < 5)
        new Adoption(true).adopt(new Checkpoint(state), state, decodeState(encodeState(state)).state);
    }
    expect(seen).to.deep.equal(['a', 'b']);
  });
});
