import { deepStrictEqual } from 'node:assert';
import { inspect } from 'node:util';
import { expect } from 'chai';
import fc from 'fast-check';
import { Checkpoint } from '../../../src/actors/state/checkpoint.js';

const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const textOf = (value: unknown): string => inspect(structuredClone(value), { depth: null, maxArrayLength: null });

function createState(size = 40) {
  const users = new Map(range(size).map((id) => [id, { score: id }]));
  return {
    users,
    best: users.get(1)!,
    owners: new Map([[{ score: 0 }, users.get(2)!]]),
    tags: new Set<unknown>(range(size)),
    log: { text: new Array(25 * size).fill(''), users: [users.get(3)!] },
  };
}
type State = ReturnType<typeof createState>;

function raise(user: unknown): void {
  if (user instanceof Object) (user as { score: number }).score += 1;
}

const OPERATIONS: Record<string, (state: State, id: number) => unknown> = {
  get: ({ users }, id) => raise(users.get(id)),
  set: ({ users }, id) => users.set(id, { score: -1 }),
  delete: ({ users }, id) => users.delete(id),
  clear: ({ users }) => users.clear(),
  moveToEnd({ users }, id) {
    const user = users.get(id);
    if (users.delete(id)) users.set(id, user!);
  },
  values: ({ users }) => raise(users.values().next().value),
  entries: ({ users }, id) => raise([...users.entries()][id]?.[1]),
  clone: ({ users }, id) => raise(new Map(users).get(id)),
  forEach: ({ users }) => users.forEach(raise),
  keys: ({ owners }) => raise([...owners.keys()][0]),
  alias: ({ best }) => raise(best),
  add: ({ tags }, id) => tags.add(id),
  addObject: ({ tags }) => tags.add({ score: 0 }),
  members: ({ tags }) => tags.forEach(raise),
  remove: ({ tags }, id) => tags.delete(id),
  push: ({ log }) => log.text?.push('new'),
  assign: ({ log }) => Object.assign(log, { text: ['assigned'] }),
  drop: ({ log }) => Reflect.deleteProperty(log, 'text'),
  nested: ({ log }) => raise(log.users[0]),
};

describe('a lazy checkpoint', () => {
  it('undoes exactly the failed calls of any sequence, and copies the state before a call', () => {
    const operation = fc.tuple(fc.constantFrom(...Object.keys(OPERATIONS)), fc.constantFrom(0, 1, 2, 3, 50, 51));
    const call = fc.record({ operations: fc.array(operation), fails: fc.boolean(), copiesAt: fc.nat(20) });
    fc.assert(
      fc.property(fc.array(call, { maxLength: 5 }), (calls) => {
        const [state, model] = [createState(), createState()];
        for (const { operations, fails, copiesAt } of calls) {
          const before = textOf(model);
          const checkpoint = new Checkpoint(state, 'lazy');
          for (const [at, [name, id]] of operations.entries()) {
            if (at === copiesAt) expect(textOf(checkpoint.copy())).to.equal(before);
            OPERATIONS[name]!(state, id);
            if (!fails) OPERATIONS[name]!(model, id);
          }
          if (fails) checkpoint.restore();
          else checkpoint.close();
          expect(textOf(state)).to.equal(textOf(model));
        }
      }),
    );
  });

  it('records no more for a large state than for a small one', () => {
    const [small, large] = [40, 4_000].map((size) => {
      const state = createState(size);
      new Checkpoint(state, 'lazy').close();
      const checkpoint = new Checkpoint(state, 'lazy');
      for (const name of ['get', 'set', 'values', 'add', 'nested']) OPERATIONS[name]!(state, 5);
      return [...checkpoint.contents.values()].flatMap((contents) => Object.keys(contents)).length;
    });
    expect(large).to.equal(small).and.be.below(20);
  });

  it('leaves the state ordinary data', () => {
    const state = createState();
    new Checkpoint(state, 'lazy');
    deepStrictEqual(state, createState());
    deepStrictEqual(structuredClone(state), createState());
    expect(JSON.stringify(state)).to.equal(JSON.stringify(createState()));
    const keys = state.users.keys();
    const [[first], [second]] = [keys, keys];
    expect([first, second]).to.deep.equal([0, 1]);
  });

  it('reports whether it has undone anything, and keeps getters', () => {
    for (const [name, operation] of Object.entries(OPERATIONS)) {
      const state = {
        ...createState(),
        get ids(): number[] {
          return [...this.users.keys()];
        },
      };
      const checkpoint = new Checkpoint(state, 'lazy');
      operation(state, name === 'add' ? 50 : 1);
      expect(checkpoint.restore(), name).to.equal(name !== 'members');
      state.users.clear();
      expect(state.ids).to.deep.equal([]);
    }
  });

  it('stops growing while entries come and go', () => {
    const { users } = createState();
    const checkpoint = new Checkpoint(users, 'lazy');
    for (const id of range(10_000)) {
      raise(users.set(id, { score: 0 }).get(id));
      users.delete(id);
    }
    expect(checkpoint.contents.size).to.be.below(1_000);
    checkpoint.restore();
    expect(textOf(users)).to.equal(textOf(createState().users));
  });

  it('does not restart a loop when it undoes changes ahead of it', () => {
    for (const size of [3, 40]) {
      const set = new Set(range(size));
      const loop = set.values();
      loop.next();
      const checkpoint = new Checkpoint(set, 'lazy');
      set.add(-1).delete(1);
      checkpoint.restore();
      expect([...loop]).to.deep.equal(range(size).slice(1));
    }
  });

  it('restores the end of a long linked list', () => {
    const last = { score: 0 };
    const checkpoint = new Checkpoint(
      range(20_000).reduce<object>((next) => ({ next }), last),
      'lazy',
    );
    raise(last);
    checkpoint.restore();
    expect(last.score).to.equal(0);
  });
});
