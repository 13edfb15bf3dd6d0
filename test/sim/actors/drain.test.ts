import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import type { RpcError } from '../../../src/base/index.js';
import type { ContextClient } from '../../../src/client/index.js';
import { jobs } from '../../../src/jobs/index.js';
import {
  batched,
  bidiStream,
  type CallContext,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { grantToWorkers, type Worker } from '../../../src/worker/index.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { ActorCluster } from './actor-cluster.js';

const Album = defineActor('album', {
  add: unary<void, number>(),
  /** Adds to each of these albums through the one before it. */
  addThrough: unary<string[], number>(),
  list: serverStream<void, number>(),
  /** Never ends. */
  watch: serverStream<void, number>(),
});
const Tools = defineService('tools', {
  plain: unary<void, number>(),
  queued: unary<void, number>({ concurrency: 1 }),
  batch: batched<void, number>({ sizeMax: 4 }),
  download: serverStream<void, number>(),
  /** Never ends. */
  subscribe: serverStream<void, number>(),
  upload: clientStream<number, number>(),
  echo: bidiStream<number, number>(),
  /** Calls itself this many times, and then an actor. */
  deep: unary<number, number>(),
});
const Front = defineService('front', {
  run: unary<string, number>(),
  /** Calls the album `listed` in the middle of its work. */
  linger: unary<void, void>(),
});

async function sum(numbers: AsyncIterable<number>): Promise<number> {
  let total = 0;
  for await (const number of numbers) total += number;
  return total;
}

async function* endless(cluster: ActorCluster): AsyncGenerator<number> {
  for (;;) yield await cluster.sleep(200).then(() => 1);
}

/** What a handler does after the drain has begun, and the result. The album `active` starts with 1. */
const NESTED: Record<string, [(client: ContextClient) => Promise<number>, number]> = {
  'an active actor': [(client) => Album.at(client, 'active').add(), 2],
  'a new actor': [(client) => Album.at(client, 'new').add(), 1],
  'three nested actors': [(client) => Album.at(client, 'a').addThrough(['b', 'c']), 3],
  'the stream of an actor': [(client) => sum(Album.at(client, 'listed').list()), 3],
  'a plain method': [(client) => client.service(Tools).plain(), 1],
  'a queued method': [
    async (client) => Math.min(...(await Promise.all([1, 2, 3].map(() => client.service(Tools).queued())))),
    1,
  ],
  'a batched method': [(client) => client.service(Tools).batch(), 1],
  'a server stream': [(client) => sum(client.service(Tools).download()), 3],
  'a client stream': [(client) => client.service(Tools).upload([1, 2]), 3],
  'a bidirectional stream': [(client) => sum(client.service(Tools).echo([1, 2])), 3],
  'an actor behind two services': [(client) => client.service(Tools).deep(1), 1],
};
const WORK_MS = 1_000;
const TIMEOUT_MS = 20_000;

async function start(workerCount: number, extra: (cluster: ActorCluster) => ReturnType<typeof implement>[] = () => []) {
  const cluster = new ActorCluster('drain');
  const album = implementActor(Album, {
    state: () => 0,
    handlers: {
      async add(actor) {
        await actor.save(actor.state + 1);
        return actor.state;
      },
      async addThrough(actor, [next, ...rest], { client }) {
        if (actor.key === 'wait') await cluster.sleep(WORK_MS);
        await actor.save(actor.state + 1);
        return actor.state + (next === undefined ? 0 : await Album.at(client, next).addThrough(rest));
      },
      async *list() {
        yield 1;
        // Longer than a shard is borrowed.
        await cluster.sleep(2_000);
        yield 2;
      },
      watch: () => endless(cluster),
    },
  });
  const tools = implement(Tools, {
    plain: () => 1,
    queued: () => cluster.sleep(100).then(() => 1),
    batch: (inputs) => inputs.map(() => 1),
    download: () => [1, 2],
    subscribe: () => endless(cluster),
    upload: sum,
    echo: (numbers) => numbers,
    deep: (depth, { client }) => (depth > 0 ? client.service(Tools).deep(depth - 1) : Album.at(client, 'deep').add()),
  });
  const front = implement(Front, {
    async run(name: string, { client }: CallContext) {
      await cluster.sleep(WORK_MS);
      return await NESTED[name]![0](client);
    },
    async linger(_input, { client }) {
      await cluster.sleep(WORK_MS);
      await Album.at(client, 'listed').add();
      await cluster.sleep(WORK_MS);
    },
  });
  const services = [album, tools, front, ...extra(cluster)];
  await cluster.begin(1, services);
  await cluster.run(grantToWorkers(cluster.operator.admin, ['call:tools.*']));
  const workers = Array.from({ length: workerCount }, (_, index) => cluster.worker(`w${index + 1}`, services));
  const client = cluster.client();
  await cluster.pass(1_000);
  await cluster.run(Album.at(client, 'active').add());
  /** Resolves to the duration of the drains, which must end with all their calls. */
  async function drain(draining: readonly Worker[] = workers): Promise<number> {
    const startMs = cluster.clock.nowMs();
    const results = await Promise.all(draining.map((worker) => worker.drain({ timeoutMs: TIMEOUT_MS })));
    expect(results).to.not.include(false);
    return cluster.clock.nowMs() - startMs;
  }
  return { cluster, workers, client, drain };
}

const reasonOf = (call: Promise<unknown>): Promise<unknown> => call.catch((error: RpcError) => error.reason);

describe('a call in flight on a draining worker', () => {
  for (const [which, workerCount, drainingCount] of [
    ['the last worker drains', 1, 1],
    ['all workers drain together', 3, 3],
    ['another worker stays', 2, 1],
  ] as const) {
    it(`makes every kind of nested call when ${which}`, async () => {
      const { cluster, workers, client, drain } = await start(workerCount);
      const calls = Object.keys(NESTED).map(async (name, index) => {
        const filter = `name=w${1 + (index % drainingCount)}`;
        return [name, await reasonOf(client.service(Front).run(name, { filter }))];
      });
      await cluster.pass(100);
      const [results, drainMs] = await cluster.run(
        Promise.all([Promise.all(calls), drain(workers.slice(0, drainingCount))]),
      );
      expect(results).to.deep.equal(Object.entries(NESTED).map(([name, [, result]]) => [name, result]));
      expect(drainMs).to.be.below(TIMEOUT_MS / 2);
      expect(new Set((await cluster.owners('album')).values())).to.deep.equal(
        new Set(workers.slice(drainingCount).map(({ id }) => id)),
      );
    });
  }

  it('finds the owner of an actor on a worker that it has never called', async () => {
    const { cluster, workers, client, drain } = await start(2);
    const own = await cluster.run(workers[0]!.client());
    await cluster.run(own.service(Tools).plain(undefined, { filter: 'name=w1' }));
    const call = client.service(Front).run('a new actor', { filter: 'name=w1' });
    await cluster.pass(100);
    expect((await cluster.run(Promise.all([call, drain(workers.slice(0, 1))])))[0]).to.equal(1);
  });

  it('calls other actors from an actor of the last worker', async () => {
    const { cluster, client, drain } = await start(1);
    const call = Album.at(client, 'a').addThrough(['wait', 'b', 'c']);
    await cluster.pass(100);
    expect((await cluster.run(Promise.all([call, drain()])))[0]).to.equal(4);
  });

  it('shares an actor with the calls of other draining workers', async () => {
    const { cluster, workers, client, drain } = await start(3);
    const calls = workers.map(({ id }) => client.service(Front).run('an active actor', { filter: `name=${id}` }));
    await cluster.pass(100);
    const [counts] = await cluster.run(Promise.all([Promise.all(calls), drain()]));
    expect(counts).to.have.members([2, 3, 4]);
  });

  it('lets no new call in, also not through the client of the worker', async () => {
    const { cluster, workers, client, drain } = await start(1);
    const own = await cluster.run(workers[0]!.client());
    const inFlight = client.service(Front).run('the stream of an actor');
    await cluster.pass(100);
    const drained = drain();
    await cluster.pass(WORK_MS + 100);
    expect((await cluster.owners('album')).size, 'the shard is borrowed').to.equal(1);
    const options = { timeoutMs: 500 };
    const late = [
      Album.at(client, 'listed').add(undefined, options),
      Album.at(own, 'new').add(undefined, options),
      ...[client, own].flatMap((caller) => [
        caller.service(Tools).plain(undefined, options),
        caller.service(Tools).queued(undefined, options),
      ]),
    ];
    const outcomes = await cluster.run(Promise.all(late.map((call) => call.catch((error) => error.maybeExecuted))));
    expect(outcomes).to.deep.equal(late.map(() => false));
    expect(await cluster.run(inFlight)).to.equal(3);
    await cluster.run(drained);
  });

  it('does not let the steady calls of another worker prolong the drain', async () => {
    const { cluster, workers, client, drain } = await start(1);
    const other = await cluster.run(cluster.worker('other').client());
    const inFlight = client.service(Front).run('an active actor');
    await cluster.pass(100);
    const drained = drain(workers);
    for (let at = 0; at < 100; at += 1)
      void cluster
        .sleep(50 * at)
        .then(() => reasonOf(sum(Album.at(other, 'active').list(undefined, { timeoutMs: 3_000 }))));
    expect(await cluster.run(inFlight)).to.equal(2);
    expect(await cluster.run(drained)).to.be.below(TIMEOUT_MS / 2);
  });

  it('does not let an endless stream of another worker hold a borrowed shard', async () => {
    const { cluster, workers, client, drain } = await start(1);
    const other = await cluster.run(cluster.worker('other').client());
    await cluster.run(Album.at(other, 'listed').add());
    const inFlight = client.service(Front).linger();
    await cluster.pass(100);
    const drained = drain(workers);
    await cluster.pass(WORK_MS + 100);
    expect((await cluster.owners('album')).size, 'the shard is borrowed').to.equal(1);
    void reasonOf(sum(Album.at(other, 'listed').watch()));
    await cluster.run(inFlight);
    expect(await cluster.run(drained)).to.be.below(TIMEOUT_MS / 2);
  });

  it('shares the stream of an actor with the calls of other draining workers', async () => {
    const { cluster, workers, client, drain } = await start(3);
    const calls = workers.map(({ id }) =>
      client.service(Front).run('the stream of an actor', { filter: `name=${id}` }),
    );
    await cluster.pass(100);
    const [sums] = await cluster.run(Promise.all([Promise.all(calls), drain()]));
    expect(sums).to.deep.equal([3, 3, 3]);
  });
});

describe('other work on the last worker', () => {
  it('reaches an actor from a job', async () => {
    await loadJobRunner();
    const { cluster, workers, client, drain } = await start(1);
    const job = await cluster.run(jobs(client).service(Front).run('a new actor'));
    await cluster.until(() => workers[0]!.stats().inFlight > 0);
    await cluster.pass(100);
    await cluster.run(drain());
    expect(await cluster.run(job.result())).to.equal(1);
  });

  it('reaches an actor and a service from the run of a schedule', async () => {
    let isRunning = false;
    const results: number[] = [];
    const { cluster, drain } = await start(1, (own) => [
      schedule('report', { every: '5s' }, async ({ client }) => {
        isRunning = true;
        await own.sleep(WORK_MS);
        results.push(await Album.at(client, 'new').add(), await client.service(Tools).queued());
      }),
    ]);
    await cluster.until(() => isRunning);
    await cluster.run(drain());
    expect(results).to.deep.equal([1, 1]);
  });

  it('cannot hold the drain with a stream that it has opened during the run of a schedule', async () => {
    let isRunning = false;
    const { cluster, workers, drain } = await start(1, (own) => [
      schedule('report', { every: '5s' }, async () => {
        isRunning = true;
        await own.sleep(WORK_MS);
      }),
    ]);
    const own = await cluster.run(workers[0]!.client());
    await cluster.until(() => isRunning);
    const drained = drain();
    await cluster.pass(WORK_MS / 2);
    const outcome = reasonOf(sum(own.service(Tools).subscribe()));
    expect(await cluster.run(drained)).to.be.below(TIMEOUT_MS / 2);
    expect(await cluster.run(outcome)).to.equal('DRAINING');
  });
});
