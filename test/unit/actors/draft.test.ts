import { expect } from 'chai';
import { Draft, Snapshot } from '../../../src/actors/state/index.js';

/** A call's view of an actor, whose saves succeed immediately. */
class Call<State> {
  private readonly draft = new Draft(new Snapshot(undefined));

  get state(): State {
    return this.draft.read() as State;
  }

  save(state: State): void {
    this.draft.rejectLostChanges(state);
    this.draft.value = this.draft.include(state);
  }
}

function afterSaving<State>(state: State): Call<State> {
  const call = new Call<State>();
  call.save(state);
  return call;
}

class Order {
  lines = [{ count: 1 }];
}

/** @param spread returns a shallow copy */
function describeKind<State>(
  kind: string,
  create: () => State,
  change: (state: State) => unknown,
  spread: (state: State) => State,
): void {
  describe(`a save after ${kind}`, () => {
    it('rejects the copy and its spread if the original has changed', () => {
      const original = create();
      const call = afterSaving(original);
      change(original);
      expect(() => call.save(call.state)).to.throw('change it through actor.state');
      expect(() => call.save(spread(call.state))).to.throw('change it through actor.state');
    });

    it('rejects the original if the copy has changed', () => {
      const original = create();
      const call = afterSaving(original);
      change(call.state);
      expect(() => call.save(original)).to.throw('save actor.state');
    });

    it('accepts the changed object and its spread', () => {
      const expected = create();
      change(expected);
      for (const changesCopy of [true, false]) {
        for (const wrap of [spread, (state: State) => state]) {
          const original = create();
          const call = afterSaving(original);
          const copy = call.state;
          const changed = changesCopy ? copy : original;
          change(changed);
          call.save(wrap(changed));
          expect(call.state).to.deep.equal(afterSaving(expected).state);
        }
      }
    });
  });
}

describeKind(
  'a field was set',
  () => ({ count: 1 }),
  (state) => state.count++,
  (state) => ({ ...state }),
);
describeKind(
  'a field was deleted',
  (): { count?: number } => ({ count: 1 }),
  (state) => Reflect.deleteProperty(state, 'count'),
  (state) => ({ ...state }),
);
describeKind(
  'an array has grown',
  () => ['a'],
  (state) => state.push('b'),
  (state) => [...state],
);
describeKind(
  'an entry of a Map was set',
  () => new Map([['a', { count: 1 }]]),
  (state) => state.set('b', { count: 2 }),
  (state) => new Map(state),
);
describeKind(
  'a Set has shrunk',
  () => new Set(['a', 'b']),
  (state) => state.delete('a'),
  (state) => new Set(state),
);
describeKind(
  'a Date was set',
  () => new Date(1),
  (state) => state.setTime(2),
  (state) => new Date(state),
);
describeKind(
  'a byte was set',
  () => Buffer.of(1),
  (state) => state.fill(2),
  (state) => Buffer.from(state),
);
describeKind(
  'a part of a class instance was changed',
  () => new Order(),
  (state) => state.lines[0]!.count++,
  (state) => ({ ...state }),
);

describe('a later save of a call', () => {
  it('may derive anything from the original while the handler has not read the copy', () => {
    const log = ['a', 'b'];
    const call = afterSaving(log);
    log.push('c');
    call.save(log.slice(-2));
    expect(call.state).to.deep.equal(['b', 'c']);
  });

  it('may replace a part whose original has changed', () => {
    const current = { id: 1, status: 'running' };
    const call = afterSaving({ current });
    current.status = 'done';
    call.save({ ...call.state, current: { id: 2, status: 'running' } });
    expect(call.state).to.deep.equal({ current: { id: 2, status: 'running' } });
  });

  it('may discard the changes to a copy with a clone or a frozen constant', () => {
    const [empty, frozen] = [{ count: 0 }, Object.freeze({ count: 0 })];
    for (const [first, second] of [
      [empty, structuredClone(empty)],
      [frozen, frozen],
    ] as const) {
      const call = afterSaving<{ count: number }>(first);
      call.state.count++;
      call.save(second);
      expect(call.state).to.deep.equal({ count: 0 });
    }
  });

  it('may hold a constant alongside its changed copy', () => {
    const none: string[] = [];
    const call = afterSaving<Record<string, string[]>>({ open: none });
    call.state.open!.push('a');
    call.save({ ...call.state, closed: none });
    expect(call.state).to.deep.equal({ open: ['a'], closed: [] });
  });
});
