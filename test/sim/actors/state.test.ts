import { expect } from 'chai';
import { type Actor, inspectActor, listActorTypes } from '../../../src/actors/index.js';
import { RpcError } from '../../../src/base/index.js';
import type { ServerInterceptor } from '../../../src/rpc/index.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { type Script, Scripted, ScriptedCluster } from './scripted.js';

interface Wallet {
  cents: number;
  notes: unknown[];
}

const rejected = (): RpcError => new RpcError('FAILED_PRECONDITION', 'not enough money');

describe('the state of an actor', () => {
  let cluster: ScriptedCluster<Wallet>;
  let key = '';
  const call = (script: Script<Wallet>) => cluster.run(cluster.call(key, script));
  const fail = (script: Script<Wallet>) => cluster.failure(cluster.call(key, script));
  const reloaded = () => cluster.pass(2_000).then(() => cluster.stateOf(key));

  before(async () => {
    const state = () => ({ cents: 100, notes: [] });
    cluster = await new ScriptedCluster<Wallet>('state').start(1, {
      state,
      idleMs: 1_000,
      readOnly: ['get', 'peek'],
    });
  });
  beforeEach(() => {
    key += 'k';
  });

  it('loses the changes of a failed call, and keeps the unsaved ones of a successful call', async () => {
    await call(({ state }) => state.notes.push('unsaved'));
    await fail(({ state }) => {
      state.cents -= 150;
      state.notes.length = 0;
      throw rejected();
    });
    await call((wallet) => wallet.save({ ...wallet.state, cents: wallet.state.cents + 10 }));
    expect(await reloaded()).to.deep.equal({ cents: 110, notes: ['unsaved'] });
  });

  it('is saved as it is when a JavaScript handler passes no state to save', async () => {
    await call((wallet) => {
      wallet.state.notes.push('tea');
      return (wallet.save as () => Promise<void>)();
    });
    expect(await reloaded()).to.deep.equal({ cents: 100, notes: ['tea'] });
  });

  it('keeps an object that was put into it in place until the call ends', async () => {
    const link = { url: new URL('http://a.test/') };
    await call(async (wallet) => {
      const note = { text: '' };
      wallet.state.notes.push(note, link);
      await wallet.save(wallet.state);
      note.text = 'filled in';
      await wallet.save(wallet.state);
    });
    expect(link.url).to.be.instanceOf(URL);
    expect(Object.isFrozen(link)).to.equal(false);
    expect(await reloaded()).to.deep.include({ notes: [{ text: 'filled in' }, { url: 'http://a.test/' }] });
  });

  it('rejects a save that would lose the change to an object that an earlier save has copied', async () => {
    const fillIn =
      (savesOriginal: boolean): Script<Wallet> =>
      async (wallet) => {
        const note = { text: '' };
        const next = { cents: 1, notes: [note] };
        await wallet.save(next);
        note.text = 'filled in';
        await wallet.save(savesOriginal ? next : { ...wallet.state });
      };
    await fail(fillIn(false));
    expect(cluster.errors.pop()).to.include('change it through actor.state');
    await call(fillIn(true));
    expect(await reloaded()).to.deep.include({ notes: [{ text: 'filled in' }] });
  });

  it('rejects a save that would lose the change to a class instance that an earlier save has copied', async () => {
    class Order {
      status = 'pending';
    }
    const error = await fail(async (wallet) => {
      const order = new Order();
      await wallet.save({ cents: 0, notes: [order] });
      await wallet.save(wallet.state);
      order.status = 'paid';
      await wallet.save({ ...wallet.state, notes: [order] });
      order.status = 'shipped';
      await wallet.save(wallet.state);
    });
    expect(error.code).to.equal('FAILED_PRECONDITION');
    expect(cluster.errors.pop()).to.include('change it through actor.state');
    expect(await reloaded()).to.deep.equal({ cents: 0, notes: [{ status: 'paid' }] });
  });

  it('rejects a spread of it that would lose the change to the object of the last save', async () => {
    const error = await fail(async (wallet) => {
      const next = { ...wallet.state, cents: 1 };
      await wallet.save(next);
      next.cents = 2;
      await wallet.save({ ...wallet.state, notes: ['paid'] });
    });
    expect(error.code).to.equal('FAILED_PRECONDITION');
    expect(cluster.errors.pop()).to.include('change it through actor.state');
    expect(await reloaded()).to.deep.equal({ cents: 1, notes: [] });
  });

  it('rejects a second save of an object that would lose the change to its copy', async () => {
    const error = await fail(async (wallet) => {
      const next = { ...wallet.state, cents: 1 };
      await wallet.save(next);
      wallet.state.cents = 2;
      await wallet.save(next);
    });
    expect(error.code).to.equal('FAILED_PRECONDITION');
    expect(cluster.errors.pop()).to.include('save actor.state');
    expect(await reloaded()).to.deep.equal({ cents: 1, notes: [] });
  });

  it('can be replaced without a save by a JavaScript handler', async () => {
    const empty = { cents: 0, notes: [] };
    await call((wallet) => Object.assign(wallet, { state: empty }).state.notes.push('tea'));
    expect([await cluster.stateOf(key), empty.notes]).to.deep.equal([{ cents: 0, notes: ['tea'] }, []]);
  });

  it('fails a call that leaves in it what cannot be saved', async () => {
    const add: Script<Wallet> = ({ state }) => state.notes.push(() => 1);
    for (const script of [add, async (...given: Parameters<typeof add>) => add(...given)])
      expect((await fail(script)).reason).to.equal('OUTPUT_INVALID');
    expect(await cluster.stateOf(key)).to.deep.equal({ cents: 100, notes: [] });
  });

  it('rejects an instance with private fields, and logs its path', async () => {
    class Money {
      readonly #cents = 5;
      get cents(): number {
        return this.#cents;
      }
    }
    const save: Script<Wallet> = (wallet) => wallet.save({ cents: 0, notes: [new Money()] });
    for (const script of [save, ({ state }: Actor<Wallet>) => state.notes.push(new Money())]) {
      expect((await fail(script)).message).not.to.include('notes');
      expect(cluster.errors.pop()).to.include('state.notes[0] is an instance of Money');
    }
    expect(await reloaded()).to.deep.equal({ cents: 100, notes: [] });
  });

  it('is current for a timer, whose changes throw', async () => {
    let [kept, notes]: [Actor<Wallet>?, unknown[]?] = [];
    await call((wallet) => {
      [kept, notes] = [wallet, wallet.state.notes];
    });
    await call(({ state }) => state.cents++);
    expect(kept!.state.cents).to.equal(101);
    expect(() => kept!.state.cents++).to.throw(TypeError);
    expect(() => notes!.push('late')).to.throw(TypeError);
    expect(() => Object.assign(kept!, { state: {} })).to.throw(TypeError);
    expect(() => Object.assign(kept!, { timer: 1 })).to.throw(TypeError);
  });

  it('cannot be changed in place by a readOnly method, which may still save', async () => {
    const peek = (script: Script<Wallet>) => Scripted.at(cluster.operator, key).peek(cluster.input(script));
    await cluster.failure(peek(({ state }) => state.cents++));
    const saved = peek((wallet) => wallet.save({ ...wallet.state, notes: ['a'] }).then(() => wallet.state));
    expect(await cluster.run(saved)).to.deep.equal({ cents: 100, notes: ['a'] });
  });

  it('returns to the last save of a failed call', async () => {
    await fail(async (wallet) => {
      const { state } = wallet;
      state.cents = 1;
      await wallet.save(state);
      state.cents = 2;
      throw rejected();
    });
    expect(await cluster.stateOf(key)).to.include({ cents: 1 });
  });

  it('loses what a rejected save held, also if the handler catches the error or does not await it', async () => {
    for (const note of [new Uint8Array(2_100_000), () => 1]) {
      const add: Script<Wallet> = (wallet) => wallet.state.notes.push(note) && wallet.save(wallet.state);
      await fail(add);
      await call((wallet, context) => (add(wallet, context) as Promise<void>).catch(() => undefined));
      await cluster.run(cluster.call(key, (wallet, context) => void add(wallet, context)).catch(() => undefined));
      expect(await cluster.stateOf(key)).to.deep.equal({ cents: 100, notes: [] });
    }
  });

  it('causes one warning for a method that copies a large one', async () => {
    await call(({ state }) => void state.notes.push(...Array.from({ length: 10_000 }, () => ({}))));
    await cluster.stateOf(key);
    expect(cluster.warningsWith('large actor state')).to.deep.equal([]);
    for (let round = 0; round < 2; round += 1) await call(({ state }) => state.cents);
    expect(cluster.warningsWith('large actor state')).to.deep.equal([
      { type: 'scripted', method: 'run', objects: 10_002 },
    ]);
  });

  it('fails a call that has ignored a rejected save, however long the handler goes on', async () => {
    for (const [note, reason] of [
      [new Uint8Array(2_100_000), 'KV_TOO_LARGE'],
      [() => 1, 'OUTPUT_INVALID'],
    ]) {
      const ignore: Script<Wallet> = (wallet) => {
        void wallet.save({ cents: 0, notes: [note] });
        return cluster.sleep(500);
      };
      expect((await fail(ignore)).reason).to.equal(reason);
      const handled = await call(async (wallet) => {
        const saving = wallet.save({ cents: 0, notes: [note] });
        await cluster.sleep(500);
        try {
          return await saving;
        } catch {
          return 'handled';
        }
      });
      expect(handled).to.equal('handled');
    }
  });

  it('is not replaced by what the change in place of an update happens to return', async () => {
    const update = (change: (state: Wallet) => unknown) =>
      cluster.read(key, async function* (wallet) {
        yield await wallet.update(change as never);
      });
    await cluster.failure(update((state) => state.notes.push('tea')));
    expect(await cluster.stateOf(key)).to.deep.equal({ cents: 100, notes: [] });
    expect(await cluster.run(update(() => 'closed'))).to.deep.equal(['closed']);
  });

  it('holds typed arrays', async () => {
    const state = { cents: 1, notes: [Float32Array.of(1.5)] };
    await call((wallet) => wallet.save(state));
    expect(await reloaded()).to.deep.equal(state);
  });

  it('keeps references into it valid across a save, and copies other objects', async () => {
    const outside = { n: 1 };
    await call(async (wallet) => {
      const { notes } = wallet.state;
      await wallet.save({ ...wallet.state });
      notes.push('a');
      await wallet.save({ cents: 1, notes: [...wallet.state.notes, outside] });
    });
    outside.n = 2;
    expect(await cluster.stateOf(key)).to.deep.equal({ cents: 1, notes: ['a', { n: 1 }] });
  });

  it('is shown to streams without the changes of a running call', async () => {
    const failing = cluster.call(key, async ({ state }) => {
      state.cents = -50;
      await cluster.sleep(500);
      throw rejected();
    });
    await cluster.pass(100);
    const seen = cluster.read(key, async function* (wallet) {
      yield wallet.state.cents;
      for await (const { cents } of wallet.changes()) return yield cents;
      return undefined;
    });
    expect(await cluster.run(seen)).to.deep.equal([100, 100]);
    await cluster.failure(failing);
  });

  it('is updated by streams between calls, so that no change is lost', async () => {
    const slow = cluster.call(key, async (wallet) => {
      const { cents } = wallet.state;
      await cluster.sleep(300);
      await wallet.save({ cents: cents + 1, notes: [] });
    });
    await cluster.pass(100);
    const seen = cluster.read(key, async function* (wallet) {
      yield (await wallet.update((state) => ({ ...state, cents: state.cents + 10 }))).cents;
      await wallet.update((state) => {
        state.notes.push('in place');
      });
    });
    expect(await cluster.run(Promise.all([seen, slow]))).to.deep.equal([[111], undefined]);
    expect(await reloaded()).to.deep.equal({ cents: 111, notes: ['in place'] });
  });

  it('loses the changes of a failed update or stream', async () => {
    const spend = (state: Wallet): never => {
      state.cents = -50;
      throw rejected();
    };
    await cluster.run(
      cluster
        .open(key, (wallet) => wallet.changes())
        [Symbol.asyncIterator]()
        .next(),
    );
    for (const isInUpdate of [true, false]) {
      await cluster.failure(
        cluster.read(key, async function* (wallet) {
          yield isInUpdate ? await wallet.update(spend) : spend(wallet.state);
        }),
      );
      expect(await cluster.stateOf(key)).to.include({ cents: 100 });
    }
  });

  it('can be updated by a stream that was cancelled', async () => {
    const stream = cluster
      .open(key, async function* (wallet) {
        try {
          for (;;) yield await cluster.sleep(50);
        } finally {
          await wallet.update((state) => ({ ...state, notes: ['partial'] }));
        }
      })
      [Symbol.asyncIterator]();
    await cluster.run(stream.next().then(() => stream.return?.()));
    expect(await reloaded()).to.deep.include({ notes: ['partial'] });
  });

  it('is out of reach for work that a failed call has left running', async () => {
    let late: Promise<unknown> | undefined;
    await fail((wallet) => {
      const { notes } = wallet.state;
      late = cluster.sleep(100).then(() => {
        expect(() => notes.push('late')).to.throw(TypeError);
        expect(() => wallet.state.cents--).to.throw(TypeError);
        return wallet.save({ cents: 0, notes });
      });
      return Promise.all([late, Promise.reject(rejected())]);
    });
    await call(() => cluster.sleep(200));
    expect((await cluster.failure(late!)).message).to.include('a call that has ended');
    expect(await cluster.stateOf(key)).to.deep.equal({ cents: 100, notes: [] });
  });

  it('shows nothing of a later call through the references of a stream', async () => {
    await call(({ state }) => state.notes.push('earlier'));
    const seen = cluster.read(key, async function* ({ state }) {
      await cluster.sleep(200);
      yield* state.notes;
    });
    await cluster.pass(100);
    await fail(async ({ state }) => {
      state.notes.push('call');
      await cluster.sleep(300);
      throw rejected();
    });
    expect(await cluster.run(seen)).to.deep.equal(['earlier']);
    expect(await cluster.stateOf(key)).to.deep.include({ notes: ['earlier'] });
  });

  it('reads the same after a save as after a reload', async () => {
    const shared = { n: 1 };
    await call((wallet) => {
      wallet.state.notes.push(
        new URL('http://a.test/'),
        new (class Note {
          text = 'a';
        })(),
        Uint8Array.of(1),
        shared,
        shared,
      );
      return wallet.save(wallet.state);
    });
    const describe: Script<Wallet> = ({ state: { notes } }) => [
      ...notes.map((note) => note?.constructor.name),
      notes[3] === notes[4],
    ];
    const before = await call(describe);
    await reloaded();
    expect(await call(describe)).to.deep.equal(before);
  });
});

describe('the initial state of an actor', () => {
  it('fails the call, and logs its path, if it cannot be saved', async () => {
    const cluster = await new ScriptedCluster<unknown>('initial').start(1, { state: () => ({ db: { query() {} } }) });
    const error = await cluster.failure(cluster.call('a', () => undefined));
    expect(error).to.include({ code: 'FAILED_PRECONDITION', maybeExecuted: false });
    expect(error.message).to.include('see the log').and.not.include('db.query');
    expect(cluster.errors.pop()).to.include('option state').and.include('state.db.query is a function');
  });
});

describe('the reply of an actor', () => {
  it('can be changed by an interceptor without an effect on the state', async () => {
    const hide: ServerInterceptor = (next) => async (input, context) =>
      Object.assign((await next(input, context)) as object, { notes: 'hidden' });
    const [options, wallet] = [{}, { state: () => ({ cents: 100, notes: [] }), readOnly: ['get'] as const }];
    const cluster = await new ScriptedCluster<Wallet>('changed reply', options).start(0, wallet);
    Object.assign(options, { interceptors: [hide] });
    cluster.worker('w1', [cluster.actors(wallet)]);
    await cluster.pass(500);
    expect(await cluster.stateOf('a')).to.deep.equal({ cents: 100, notes: 'hidden' });
    expect(await cluster.run(cluster.call('a', ({ state }) => state))).to.deep.equal({ cents: 100, notes: 'hidden' });
    expect(await cluster.run(cluster.call('a', ({ state }) => ({ seen: state.notes })))).to.deep.include({ seen: [] });
  });

  it('shows nothing of the next call, however long an interceptor holds it', async () => {
    const [options, wallet] = [{}, { state: () => ({ cents: 100, notes: [] }) }];
    const cluster = await new ScriptedCluster<Wallet>('reply', options).start(0, wallet);
    const hold: ServerInterceptor = (next) => async (input, context) => {
      const output = await next(input, context);
      await cluster.sleep(200);
      return output;
    };
    Object.assign(options, { interceptors: [hold] });
    cluster.worker('w1', [cluster.actors(wallet)]);
    await cluster.pass(500);
    await cluster.stateOf('a');
    const reads: Script<Wallet>[] = [({ state }) => state, async ({ state }) => state];
    for (const read of reads) {
      const reply = cluster.call('a', read);
      await cluster.pass(100);
      await cluster.failure(
        cluster.call('a', async ({ state }) => {
          state.cents -= 150;
          await cluster.sleep(300);
          throw rejected();
        }),
      );
      expect(await reply).to.include({ cents: 100 });
    }
  });
});

describe('the stored state of an actor', () => {
  const STATE = { text: 'tea', at: new Date(5), big: 7n, tags: new Set(['a']), sizes: new Map([[1, Buffer.of(2)]]) };
  const captured = (format: number): Buffer =>
    Buffer.from(JSON.parse(readProjectFile(`test/compat/formats/actor-state-${format}.json`)).hex, 'hex');
  const KEY = 'flotilla/actors/scripted/state/a';

  async function start(format: number, version: number, migrate = (...given: unknown[]): unknown => given) {
    const cluster = await new ScriptedCluster<unknown>('stored').start(1, { state: () => 0, version, migrate });
    await cluster.run(cluster.operator.metadata.put(KEY, captured(format)));
    const isUnchanged = async () =>
      captured(format).equals((await cluster.run(cluster.operator.metadata.get(KEY)))!.value);
    return { cluster, isUnchanged };
  }

  for (const [format, version, state] of [
    [1, 1, STATE],
    [2, 3, STATE],
    [3, 1, new Set(Array(2_049).keys())],
  ] as const) {
    it(`is read in format ${format}, and written in format 3`, async () => {
      const { cluster } = await start(format, version);
      expect(await cluster.stateOf('a')).to.deep.equal(state);
      await cluster.run(cluster.call('a', (actor) => actor.save(state)));
      const message = captured(format).subarray(format === 1 ? 1 : 5);
      const saved = await cluster.run(cluster.operator.metadata.get(KEY));
      expect([...saved!.value]).to.deep.equal([3, 0, 0, 0, version, ...message]);
    });
  }

  it('is migrated when it is loaded, and gets the new version with the next save', async () => {
    const { cluster, isUnchanged } = await start(1, 2);
    const { metadata } = cluster.operator;
    expect(await cluster.stateOf('a')).to.deep.equal([STATE, 1, 'a']);
    expect(await isUnchanged()).to.equal(true);
    await cluster.run(cluster.call('a', (actor) => actor.save(actor.state)));
    const { owner, stored } = await cluster.run(inspectActor(metadata, 'scripted', 'a'));
    expect({ owner, ...stored }).to.deep.include({ owner: 'w1', version: 2, state: [STATE, 1, 'a'] });
    for (const key of ['scripted.old/state/a', 'scripted'])
      await cluster.run(metadata.put(`flotilla/actors/${key}`, ''));
    expect(await cluster.run(listActorTypes(metadata))).to.deep.equal([
      { name: 'scripted.old', storedActors: 1, unownedShards: 256, owners: [] },
      {
        name: 'scripted',
        storedActors: 1,
        unownedShards: 0,
        owners: [{ worker: 'w1', shards: 256, version: 2, isDraining: false }],
      },
    ]);
  });

  it('is not overwritten by older code, or after a failed migration', async () => {
    const cases = [
      [2, () => 0, /"a": its state has version 3, and worker w1 has version 2; start a worker with the newer code/],
      [4, () => undefined, /migrate failed/],
      [4, () => Promise.reject(rejected()), /migrate failed/],
    ] as const;
    for (const [version, migrate, message] of cases) {
      const { cluster, isUnchanged } = await start(2, version, migrate);
      const error = await cluster.failure(cluster.call('a', (actor) => actor.clear()));
      expect(error.failedNode).to.equal(version === 4 ? 'w1' : undefined);
      expect(error).to.deep.include({
        code: 'FAILED_PRECONDITION',
        maybeExecuted: false,
        details: { storedVersion: 3, version },
      });
      expect(error.message).to.match(message);
      expect(await isUnchanged()).to.equal(true);
    }
  });

  it('needs a valid version and a migration', () => {
    const cluster = new ScriptedCluster('options');
    for (const options of [
      { version: 2 },
      { version: 1.5 },
      { version: 0 },
      { migrate: 1 },
      { readOnly: ['stream'] },
      { keepChanges: true },
      { copyState: 'always' },
      { streamGraceMs: -1 },
    ]) {
      expect(() => cluster.actors({ state: () => 0, ...(options as object) })).to.throw(
        /option (version|migrate|readOnly|keepChanges|copyState|streamGraceMs)/,
      );
    }
  });
});
