import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { type Script, ScriptedCluster, type ScriptedOptions } from './scripted.js';

interface Game {
  clock: { ticks: number };
  items: unknown[];
}

class Cart {
  items = ['tea'];
  readonly #price = 3;

  total(): number {
    return this.items.length * this.#price;
  }
}

const state = (): Game => ({ clock: { ticks: 0 }, items: [] });
const spoil: Script<Game> = (game) => {
  game.state.items.push('spoiled');
  throw new RpcError('FAILED_PRECONDITION', 'not your turn');
};
const spoilLater: Script<Game> = async (game, context) => spoil(game, context);

describe('the objects in the state of an actor', () => {
  let cluster: ScriptedCluster<Game>;
  const start = async (options: Partial<ScriptedOptions<Game>> = {}) => {
    cluster = await new ScriptedCluster<Game>('references').start(1, { state, ...options });
  };
  const call = (script: Script<Game>) => cluster.run(cluster.call('a', script));
  const fail = (script: Script<Game>) => cluster.failure(cluster.call('a', script));
  const failStream = () =>
    cluster.failure(
      cluster.read('a', async function* (game, context) {
        yield spoil(game as never, context);
      }),
    );
  const follow = () =>
    cluster.run(
      cluster.read('a', async function* (game) {
        yield (await game.changes()[Symbol.asyncIterator]().next()).value;
      }),
    );

  it('stay within reach of a timer through failures, saves and streams', async () => {
    await start();
    let tick = (): void => undefined;
    await call((game) => {
      const { clock } = game.state;
      tick = () => {
        clock.ticks += 1;
        game.state.clock.ticks += 10;
      };
    });
    const events = [
      () => fail(spoil),
      () => fail(spoilLater),
      () => call((game) => game.save(game.state)),
      () => fail((game, context) => game.save(game.state).then(() => spoil(game, context))),
      failStream,
      follow,
    ];
    for (const [index, event] of events.entries()) {
      await event();
      tick();
      const expected = { clock: { ticks: 11 * (index + 1) }, items: [] };
      expect(await follow()).to.deep.equal([expected]);
      expect(await cluster.stateOf('a')).to.deep.equal(expected);
    }
  });

  it('are not shared with other actors once a new state has been saved', async () => {
    const defaults = state();
    await start({ state: () => ({ ...defaults }) });
    await call((game) => game.save({ ...game.state }));
    await call((game) => game.state.items.push('secret'));
    expect(await cluster.stateOf('b')).to.deep.equal(state());
  });

  it('are restored after a failed call has frozen them', async () => {
    await start();
    await fail((game, context) => {
      game.state.items.push('frozen');
      Object.freeze(game.state.items);
      return spoil(game, context);
    });
    expect(await call((game) => game.state.items.push('tea'))).to.equal(1);
  });

  it('leave the properties of the actor shared between a timer and later calls', async () => {
    await start();
    let expire = (): unknown => undefined;
    await call((game) => {
      Object.assign(game, { timer: 'set' });
      expire = () => Object.assign(game, { timer: 'expired' });
    });
    await fail(spoilLater);
    await fail(spoilLater);
    expire();
    expect(await call((game) => Reflect.get(game, 'timer'))).to.equal('expired');
  });

  it('can be saved by a helper on the actor after a failed call', async () => {
    await start();
    const add: Script<Game> = async (game) => {
      const kept = game as typeof game & { persist?: () => Promise<void> };
      kept.persist ??= () => game.save(game.state);
      game.state.items.push('tea');
      await kept.persist();
      return game.state.items.length;
    };
    await call(add);
    await fail(spoilLater);
    expect(await call(add)).to.equal(2);
  });

  for (const [kind, create] of Object.entries({
    'a Uint8Array': () => new Uint8Array(2),
    'an object without a prototype': () => Object.assign(Object.create(null), [0, 0]),
    'a sealed object': () => Object.seal({ 0: 0, 1: 0 }),
  })) {
    it(`stay valid between two saves of a call, for ${kind}`, async () => {
      await start({ idleMs: 1_000 });
      await call(async (game) => {
        const board = create();
        await game.save({ ...game.state, items: [board] });
        board[0] = 1;
        await game.save(game.state);
        board[1] = 2;
        await game.save(game.state);
      });
      const read: Script<Game> = ({ state: { items } }) => [Buffer.isBuffer(items[0]), { ...(items[0] as object) }];
      const expected = [kind === 'a Uint8Array', { 0: 1, 1: 2 }];
      expect(await call(read)).to.deep.equal(expected);
      await cluster.pass(2_000);
      expect(await call(read)).to.deep.equal(expected);
    });
  }

  it("keep a timer's changes when a stream that has read them fails", async () => {
    await start();
    let tick = (): unknown => undefined;
    await call((game) => {
      tick = () => game.state.clock.ticks++;
    });
    await cluster.failure(
      cluster.read('a', async function* (game) {
        yield game.state.clock.ticks;
        tick();
        throw new RpcError('ABORTED', 'the feed has ended');
      }),
    );
    expect(await call((game) => game.state.clock.ticks)).to.equal(1);
  });

  it('are restored through their setters', async () => {
    await start();
    let ticks = 5;
    const clock = {
      get ticks() {
        return ticks;
      },
      set ticks(next) {
        ticks = next;
      },
    };
    await call((game) => void Object.assign(game.state, { clock }));
    await fail((game, context) => {
      game.state.clock.ticks = -1;
      return spoil(game, context);
    });
    expect(ticks).to.equal(5);
  });

  it('keep the behaviour of a subclass of Map, also of one that is set later', async () => {
    class Ledger extends Map<string, { cents: number }> {
      total = 0;

      override set(key: string, entry: { cents: number }): this {
        this.total += entry.cents;
        return super.set(key, entry);
      }

      override delete(key: string): boolean {
        this.total -= this.get(key)?.cents ?? 0;
        return super.delete(key);
      }
    }
    const reloaded = new Map([['a', { cents: 10 }]]);
    await start({ state: () => ({ ...state(), items: [new Ledger().set('a', { cents: 10 }), reloaded] }) });
    await fail((game, context) => {
      (game.state.items[0] as Ledger).set('b', { cents: 1 });
      return spoil(game, context);
    });
    const totals = await call(({ state: { items } }) => {
      Object.assign(Object.setPrototypeOf(items[1], Ledger.prototype), { total: 10 });
      return (items as Ledger[]).map((ledger) => ledger.set('c', { cents: 5 }).total);
    });
    expect(totals).to.deep.equal([15, 15]);
  });

  it('cause a warning for each class that is saved', async () => {
    await start();
    await call((game) => game.save({ ...game.state, items: [new Cart(), new URL('http://a.test/'), new Cart()] }));
    expect(cluster.warningsWith('reload')).to.deep.equal(
      ['Cart', 'URL'].map((name) => ({ type: 'scripted', class: name })),
    );
  });

  it('cannot be saved by work that a failed call has left running', async () => {
    await start();
    let save = (): Promise<void> => Promise.resolve();
    await fail((game, context) => {
      save = () => game.save(state());
      return spoilLater(game, context);
    });
    expect((await fail(save)).message).to.include('a call that has ended');
  });

  it('cause one warning per method when changes are undone', async () => {
    await start();
    await fail((game) => Promise.reject(new RpcError('NOT_FOUND', `${game.state.items.length}`)));
    expect(cluster.warningsWith('undone')).to.deep.equal([]);
    await fail(spoil);
    await fail(spoil);
    await failStream();
    expect(cluster.warningsWith('undone')).to.deep.equal(
      ['run', 'stream'].map((method) => ({ type: 'scripted', method })),
    );
  });

  for (const [keepChanges, kept] of [
    [true, 3],
    [['run'], 2],
    [['stream'], 1],
  ] as const) {
    it(`keep the changes of failed calls with keepChanges: ${keepChanges}`, async () => {
      await start({ keepChanges });
      await follow();
      await fail(spoil);
      await fail(spoilLater);
      await failStream();
      expect(await follow()).to.deep.equal([{ ...state(), items: new Array(kept).fill('spoiled') }]);
    });
  }

  it('keep their class until a reload, with one warning', async () => {
    await start({ idleMs: 1_000 });
    const total: Script<Game> = (game) => (game.state as unknown as Cart).total?.();
    expect(await call((game, context) => game.save(new Cart() as never).then(() => total(game, context)))).to.equal(3);
    await fail((game, context) => game.save(game.state).then(() => spoil(game, context)));
    expect(await call(total)).to.equal(3);
    expect(cluster.warningsWith('reload')).to.deep.equal([{ type: 'scripted', class: 'Cart' }]);
    await cluster.pass(2_000);
    expect(await call(total)).to.equal(undefined);
  });

  it('take the form of their toJSON after a call that has saved them', async () => {
    await start();
    await call((game) => game.state.items.push(new URL('http://a.test/')));
    await fail((game) => game.save({ ...game.state, items: [...game.state.items, Buffer.alloc(2_100_000)] }));
    await call(async (game) => {
      await game.save(game.state);
      (game.state.items[0] as URL).pathname = '/b';
    });
    expect(await call((game) => game.state.items[0] === 'http://a.test/b')).to.equal(true);
  });

  it('are those that were saved with copyState: never', async () => {
    await start({ copyState: 'never' });
    const saved = { ...state(), items: [new URL('http://a.test/')] };
    await call((game) => game.save(saved));
    await fail(spoil);
    expect(await call((game) => game.state === saved)).to.equal(true);
    expect(saved.items.map(({ host }) => host)).to.deep.equal(['a.test']);
  });

  it('cause a warning only for a method that copies many of them', async () => {
    await start({ state: () => ({ ...state(), items: new Array(20_000).fill(0) }) });
    for (let round = 0; round < 2; round += 1) await call((game) => game.state.clock.ticks);
    await call((game) => game.save(game.state));
    expect(cluster.warningsWith('large part')).to.have.length(0);
    for (let round = 0; round < 3; round += 1) await call((game) => game.state.items.length);
    expect(cluster.warningsWith('large part')).to.have.length(1);
  });
});
