import { expect } from 'chai';
import * as v from 'valibot';
import { shardOfKey } from '../../../src/actors/definition/index.js';
import { type Actor, type ActorOptions, defineActor, implementActor } from '../../../src/actors/index.js';
import { RpcError, silentLogger } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import { publicError } from '../../../src/http/errors.js';
import { type CallContext, type Implementation, serverStream, unary } from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { ActorCluster } from './actor-cluster.js';

const METHODS = {
  add: unary<number, number>(),
  get: unary<void, unknown>({ idempotent: true }),
  parse: unary({ input: v.pipe(v.string(), v.transform(Number)), output: v.number() }),
  /** Runs `script`. */
  run: unary<void, unknown>(),
  /** Waits, then calls along the keys. */
  relay: unary<{ keys: string[]; waitMs: number }, string>(),
  watch: serverStream<void, unknown>(),
};
const Cell = defineActor('cell', METHODS);

describe('actors', () => {
  let cluster: ActorCluster;
  let client: ClusterClient;
  let cells: Implementation;
  let workers: Worker[];
  const logged: string[] = [];
  let script: (actor: Actor<unknown>, context: CallContext) => unknown;
  let activations: number;

  async function start(count: number, options: Partial<ActorOptions<typeof METHODS, unknown>> = {}, isGranted = true) {
    cluster = new ActorCluster('actors');
    cluster.logger = { ...silentLogger, error: (fields) => void logged.push(String(Reflect.get(fields, 'err'))) };
    activations = 0;
    cells = implementActor(Cell, {
      state: (): unknown => {
        activations += 1;
        return 0;
      },
      handlers: {
        async add(cell, amount) {
          const before = cell.state as number;
          await cluster.sleep(5);
          await cell.save(before + amount);
          return before + amount;
        },
        get: ({ state }) => state,
        parse: (_, number) => number + 1,
        run: (cell, _, context) => script(cell, context),
        async relay({ key }, { keys: [next, ...keys], waitMs }, context): Promise<string> {
          await cluster.sleep(waitMs);
          return next === undefined ? key : await Cell.at(context.client, next).relay({ keys, waitMs: 0 });
        },
        watch: (cell) => cell.changes(),
      },
      ...options,
    });
    await cluster.begin(1, isGranted ? [cells] : []);
    workers = Array.from({ length: count }, (_, index) => cluster.worker(`w${index + 1}`, [cells]));
    client = cluster.client();
    await cluster.pass(500);
  }

  const at = (key = 'a') => Cell.at(client, key);
  const run = <T>(promise: Promise<T>) => cluster.run(promise);
  const failure = (promise: Promise<unknown>): Promise<RpcError> =>
    run(promise.then((value) => expect.fail(`resolved with ${value}`), RpcError.from));
  const owner = async (key = 'a'): Promise<Worker> => {
    await run(at(key).get());
    const before = workers.map((worker) => worker.stats().server.dataCallsStarted);
    await run(at(key).get());
    return workers.find((worker, index) => worker.stats().server.dataCallsStarted > before[index]!)!;
  };

  it('run the calls of one key one at a time, however they are made', async () => {
    await start(3);
    const byName = () => cluster.operator.callWorker('cell.add', { key: 'a', input: 1 });
    const sums = await run(Promise.all(Array.from({ length: 20 }, (_, index) => (index % 2 ? at().add(1) : byName()))));
    expect(sums).to.have.members(Array.from({ length: 20 }, (_, index) => index + 1));
    expect(await run(at('b').get())).to.equal(0);
  });

  it('answer in one attempt and without a director once they are active', async () => {
    await start(3);
    await run(at().add(1));
    cluster.pause(cluster.nodes[0]!);
    const started = () => workers.reduce((sum, worker) => sum + worker.stats().server.dataCallsStarted, 0);
    const before = started();
    for (let count = 0; count < 10; count += 1) expect(await run(at().get())).to.equal(1);
    expect(started() - before).to.equal(10);
  });

  it('keep one history while their worker is paused for 1.5 s', async () => {
    await start(2);
    const paused = await owner();
    cluster.pause(paused);
    const sums = [at().add(1), cluster.sleep(1_100).then(() => at().add(1))];
    await cluster.pass(1_500);
    cluster.resume(paused);
    expect(await run(Promise.all(sums))).to.deep.equal([1, 2]);
  });

  it('answer within the lease and one second after their worker is killed', async () => {
    await start(3);
    await run(at().add(7));
    cluster.crash(await owner());
    const startMs = cluster.clock.nowMs();
    expect(await run(Promise.all([at().get(), cluster.sleep(1_000).then(() => at().add(0))]))).to.deep.equal([7, 7]);
    expect(cluster.clock.nowMs() - startMs).to.be.below(6_000);
  });

  it('stop answering without a lease, and callers are told what they were waiting for', async () => {
    await start(1, { leaseMs: 1_000 });
    await run(at().add(1));
    const heal = cluster.isolate(workers[0]!, cluster.nodes);
    await cluster.pass(1_000);
    const error = await failure(at().get(undefined, { timeoutMs: 100 }));
    expect(error).to.include({ reason: 'DEADLINE', maybeExecuted: false });
    expect(error.message).to.match(/waiting for the owner.*w1, which has no lease/);
    heal();
    expect(await run(at().get())).to.equal(1);
  });

  it('give a new worker its share, and move nothing else', async () => {
    await start(3);
    const before = await cluster.owners('cell');
    cluster.worker('w4', [cells]);
    await cluster.pass(500);
    const after = await cluster.owners('cell');
    const moved = [...after].filter(([shard, worker]) => before.get(shard) !== worker);
    expect(after.size).to.equal(256);
    expect(moved.map(([, worker]) => worker)).to.deep.equal(new Array(64).fill('w4'));
  });

  it('wait for the next worker when the only one drains', async () => {
    await start(1);
    await run(at().add(1));
    expect(await run(workers[0]!.drain())).to.equal(true);
    const sum = at().add(1);
    await cluster.pass(3_000);
    cluster.worker('w2', [cells]);
    expect(await run(sum)).to.equal(2);
  });

  it('finish calls within a draining shard that depend on each other', async () => {
    await start(1);
    const relayed = at('first').relay({ keys: [SAME_SHARD], waitMs: 200 });
    await cluster.pass(100);
    expect(await run(Promise.all([relayed, workers[0]!.drain()]))).to.deep.equal([SAME_SHARD, true]);
  });

  it('reject a cycle of calls immediately', async () => {
    await start(2);
    for (const keys of [['a'], ['b', 'c', 'a']]) {
      expect(await failure(at().relay({ keys, waitMs: 0 }, { timeoutMs: 1_000 }))).to.include({
        reason: 'ACTOR_CYCLE',
      });
    }
    expect(await run(at().relay({ keys: ['b', 'c'], waitMs: 0 }))).to.equal('c');
  });

  it('do not mistake a call made after its handler has ended for a cycle', async () => {
    await start(1);
    for (const output of [1, Promise.resolve(1)]) {
      let later: CallContext | undefined;
      script = (_, context) => {
        later = context;
        return output;
      };
      await run(at().run());
      expect(await run(Cell.at(later!.client, `inactive ${output}`).get())).to.equal(0);
      const running = at().relay({ keys: [], waitMs: 500 });
      await cluster.pass(100);
      expect(await run(Promise.all([running, Cell.at(later!.client, 'a').get()]))).to.deep.equal(['a', 0]);
    }
  });

  it('are deactivated when idle, unless they have a stream, and load what they saved', async () => {
    await start(1, { idleMs: 1_000 });
    const state = { when: new Date(5), names: new Map([['a', 1n << 60n]]) };
    script = (cell) => cell.save(state);
    await run(
      Promise.all([at('saved').run(), at('idle').get(), at('followed').watch()[Symbol.asyncIterator]().next()]),
    );
    await cluster.pass(1_600);
    await run(at('followed').get());
    expect(await run(at('saved').get())).to.deep.equal(state);
    expect(activations).to.equal(3);
    await run(at('idle').get());
    expect(activations).to.equal(4);
  });

  it('stream saved states alongside calls, and end a stream without resume when they move', async () => {
    await start(1);
    const states = at().watch()[Symbol.asyncIterator]();
    expect((await run(states.next())).value).to.equal(0);
    await run(at().add(2));
    expect((await run(states.next())).value).to.equal(2);
    expect(await run(workers[0]!.drain())).to.equal(true);
    expect(await failure(states.next())).to.include({ reason: 'ACTOR_LOST' });
  });

  it('keep their state when a handler throws or a save is rejected', async () => {
    await start(1);
    await run(at().add(1));
    const scripts: [string, typeof script][] = [
      ['HANDLER_FAILED', () => expect.fail('a mistake')],
      ['KV_TOO_LARGE', (cell) => cell.save(new Uint8Array(2_200_000))],
      ['OUTPUT_INVALID', (cell) => cell.save(() => 1)],
      ['HANDLER_FAILED', () => at('').get()],
    ];
    for (const [reason, each] of scripts) {
      script = each;
      expect(await failure(at().run())).to.include({ reason, maybeExecuted: true });
      expect(await run(at().get())).to.equal(1);
    }
    expect(activations).to.equal(1);
  });

  it('answer only after a save that the handler did not await, and save nothing after their call', async () => {
    await start(1);
    let kept: Actor<unknown> | undefined;
    script = (cell) => {
      kept = cell;
      void cell.save(5);
    };
    await run(at().run());
    expect(kept?.state).to.equal(5);
    expect((await failure(kept!.save(6))).message).to.match(/cannot save for a call that has ended/);
    script = (cell) => cell.clear();
    await run(at().run());
    expect(await run(cluster.operator.metadata.count({ prefix: 'flotilla/actors/cell/state/' }))).to.equal(0);
  });

  it('load again with a higher token after a save with an unknown outcome', async () => {
    const tokens: number[] = [];
    const load = async (_: string, token: number) => void tokens.push(token);
    await start(1, { store: { load, save: () => expect.fail('no answer') } });
    script = (cell) => cell.save(1);
    expect(await failure(at().run())).to.include({ reason: 'ACTOR_LOST', maybeExecuted: true });
    expect(await run(at().get())).to.equal(0);
    expect(tokens[1]).to.be.above(tokens[0]!);
  });

  it('bound their mailbox, their number and handler duration', async () => {
    await start(1, { mailboxMax: 2, actorsMax: 1, handlerTimeoutMs: 10_000 });
    await run(at().get());
    script = () => new Promise(() => undefined);
    const stuck = at().run().catch(RpcError.from);
    const waiting = Promise.all([
      at().add(1),
      at()
        .add(100, { timeoutMs: 1_000 })
        .catch(() => 'late'),
    ]);
    await cluster.pass(10);
    const full = await failure(at().add(1));
    expect(full).to.include({ reason: 'OVERLOADED', maybeExecuted: false });
    expect(full.message).to.match(/2 calls are queued for actor cell "a" \(mailboxMax\)/);
    expect((await failure(at('b').get())).message).to.match(/actorsMax/);
    expect(((await run(stuck)) as RpcError).message).to.match(/its handler took more than 10000 ms/);
    expect(await run(waiting)).to.deep.equal([1, 'late']);
    expect(await run(at().get())).to.equal(1);
  });

  it('leave a second certificate room in a full mailbox, and among the active actors', async () => {
    await start(1, { mailboxMax: 3, actorsMax: 3 });
    const other = cluster.client('other');
    for (const key of ['a', 'b', 'c']) await run(at(key).add(1));
    expect((await failure(at('d').get())).message).to.match(/actorsMax/);
    expect(await run(Cell.at(other, 'd').add(5))).to.equal(5);
    expect((await failure(Cell.at(other, 'e').get())).message).to.match(/actorsMax/);
    script = () => cluster.sleep(20_000);
    const busy = at('b').run();
    await cluster.pass(10);
    const queued = [1, 1, 1].map((amount) =>
      at('b')
        .add(amount)
        .catch((error: RpcError) => error.reason),
    );
    await cluster.pass(10);
    expect(await run(Cell.at(other, 'b').add(10))).to.equal(13);
    expect(await run(Promise.all(queued))).to.deep.equal([2, 3, 'OVERLOADED']);
    await run(busy);
  });

  it('check keys, and inputs against their schema', async () => {
    await start(1);
    expect(await run(at().parse('4'))).to.equal(5);
    const calls = [
      () => at().parse(4 as never),
      () => at('').get(),
      () => at('k'.repeat(513)).get(),
      () => at(7 as never).get(),
      () => client.callWorker('cell.get', null),
    ];
    for (const call of calls) expect(await failure(call())).to.include({ reason: 'INPUT_INVALID' });
  });

  it('do not read a state of another format', async () => {
    await start(1);
    await run(cluster.operator.metadata.put('flotilla/actors/cell/state/a', Uint8Array.of(4, 0)));
    expect(await failure(at().add(1))).to.include({ code: 'FAILED_PRECONDITION', maybeExecuted: false });
    expect(logged.at(-1)).to.match(/has format 4, but this version reads format 3/);
    await run(cluster.operator.metadata.put('flotilla/actors/cell/state/b', Uint8Array.of(1, 7)));
    expect(await run(at('b').get())).to.equal(7);
  });

  it('name the command that grants their permissions, and work after it', async () => {
    await start(1, {}, false);
    const error = await failure(at().get());
    expect(publicError(error), 'behind a gateway').to.include({ code: 'INTERNAL' });
    expect(error.code).to.equal('FAILED_PRECONDITION');
    expect(error.message).to.include(
      "flotilla access grant 'worker:*' 'read:flotilla/actors/cell/*' 'write:flotilla/actors/cell/*' 'watch:flotilla/actors/cell/*' 'call:cell.*'",
    );
    await cluster.grant([cells]);
    await cluster.pass(2_000);
    expect(await run(at().add(1))).to.equal(1);
  });
});

const SAME_SHARD = Array.from({ length: 5_000 }, (_, index) => `k${index}`).find(
  (key) => shardOfKey(key) === shardOfKey('first'),
)!;
