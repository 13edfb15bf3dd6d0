import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import { jobs } from '../../../src/jobs/index.js';
import {
  bidiStream,
  type ClusterCallOptions,
  clientStream,
  defineService,
  implement,
  methodRef,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { ActorCluster } from '../actors/actor-cluster.js';
import { jobCluster } from '../jobs/job-cluster.js';
import { atOnce, LargeCluster, Work as LargeWork } from '../subsets/large-cluster.js';

const Work = defineService('work', {
  get: unary<void, string>(),
  /** Fails twice at each worker. */
  flaky: unary<void, string>({ idempotent: true }),
  limited: unary<void, string>({ concurrency: 1 }),
  list: serverStream<void, string>(),
  upload: clientStream<number, string>(),
  echo: bidiStream<number, string>(),
});
const Room = defineActor('room', { get: unary<void, number>(), list: serverStream<void, number>() });
const rooms = implementActor(Room, { state: () => 0, handlers: { get: () => 1, list: () => [1] } });

async function start() {
  const cluster = new ActorCluster('named worker');
  await cluster.begin(1, [rooms]);
  const attempts: string[] = [];
  function startWorker(id: string): void {
    const flaky = (): string => {
      attempts.push(id);
      if (attempts.length <= 2) throw new RpcError('UNAVAILABLE', 'later', { retryable: true });
      return id;
    };
    const limited = () => cluster.sleep(10).then(() => id);
    async function* list() {
      yield id;
    }
    const handlers = { get: () => id, flaky, limited, list, upload: () => id, echo: list };
    cluster.worker(id, [implement(Work, handlers), rooms]);
  }
  for (const id of ['w1', 'w2', 'w3']) startWorker(id);
  cluster.worker('idle', []);
  const client = cluster.client();
  await cluster.until(() => client.workers().length === 4);
  await cluster.pass(100);
  return { cluster, client, work: client.service(Work), attempts, startWorker };
}

/** The workers that answer 6 concurrent calls of each method. */
async function answering(client: ClusterClient, options: ClusterCallOptions): Promise<string[]> {
  const work = client.service(Work);
  const round = () =>
    Promise.all([
      work.get(undefined, options),
      work.limited(undefined, options),
      Array.fromAsync(work.list(undefined, options)),
      work.upload([1], options),
      Array.fromAsync(work.echo([1], options)),
      client.callWorker('work.get', undefined, undefined, options) as Promise<string>,
    ]);
  return [...new Set((await atOnce(6, round)).flat(2))].sort();
}

describe('the call option worker', () => {
  it('sends every kind of call to that worker, also through the queue', async () => {
    const { cluster, client } = await start();
    for (const worker of ['w1', 'w2', 'w3']) {
      for (const more of [{}, { filter: 'role=worker' }, { filter: ' ' }, { hashKey: 'k' }, { hedgeAfterMs: 1 }]) {
        expect(await cluster.run(answering(client, { worker, ...more }))).to.deep.equal([worker]);
      }
    }
  });

  it('is visible to interceptors, which may change it', async () => {
    const { cluster } = await start();
    const client = cluster.client('c2', 1, [
      (next) => (request) =>
        next({ ...request, options: { ...request.options, worker: `${request.options.worker}3` } }),
    ]);
    await cluster.until(() => client.workers().length === 4);
    expect(await cluster.run(answering(client, { worker: 'w' }))).to.deep.equal(['w3']);
  });

  it('keeps the retries at that worker', async () => {
    const { cluster, work, attempts } = await start();
    expect(await cluster.run(work.flaky(undefined, { worker: 'w2' }))).to.equal('w2');
    expect(attempts).to.deep.equal(['w2', 'w2', 'w2']);
  });

  it('waits for that worker with waitForReady', async () => {
    const { cluster, client, startWorker } = await start();
    const answered = answering(client, { worker: 'w4', waitForReady: true });
    await cluster.pass(1_000);
    startWorker('w4');
    expect(await cluster.run(answered)).to.deep.equal(['w4']);
  });

  it('fails with NO_WORKER and the id if that worker cannot serve the call', async () => {
    const { cluster, work } = await start();
    for (const [options, message] of [
      [{ worker: 'w9' }, 'worker w9 is not in the cluster, so it cannot serve work.get'],
      [{ worker: 'idle' }, 'worker idle does not serve work.get'],
      [{ worker: 'w1', filter: 'name=w2' }, 'no worker serves work.get and matches "name=w2,@id=w1"'],
    ] as const) {
      const error = await cluster.run(errorOf(work.get(undefined, options)));
      expect(error).to.include({ reason: 'NO_WORKER', message, maybeExecuted: false });
    }
  });

  it('reaches workers outside the subset, with more workers than connections', async () => {
    const cluster = await LargeCluster.start(20);
    const options = { balancing: { subsetSize: 8 }, warmConnections: 0, transport: { connectionsMax: 16 } };
    const work = (await cluster.connect(options)).service(LargeWork);
    const ids = [...cluster.workers.keys()];
    for (const call of [work.write, work.pooled]) {
      await cluster.run(call(1));
      expect(await cluster.run(Promise.all(ids.map((worker) => call(1, { worker }))))).to.deep.equal(ids);
    }
  });

  it('is rejected if it is no id, and wherever it cannot apply', async () => {
    const { cluster, client, work } = await start();
    const options = { worker: 'w1' };
    const { channel } = cluster.channels().acquire({ role: 'worker', ...client.workers('id=w1')[0]! });
    for (const call of [
      () => work.get(undefined, { worker: 'w1,zone=a' }),
      () => work.get(undefined, { worker: client.workers()[0] as never }),
      () => Room.at(client, 'a').get(undefined, options),
      () => Array.fromAsync(Room.at(client, 'a').list(undefined, options)),
      () => client.all(Work).get(undefined, options as never),
      () => client.callAllWorkers('work.get', undefined, undefined, options),
      () => client.status(options),
      () =>
        jobs(client)
          .service(Work)
          .get(undefined, options as never),
      () => channel.unary(methodRef(Work, 'get'), undefined, options as never),
      () => Array.fromAsync(channel.serverStream(methodRef(Work, 'list'), undefined, options as never)),
    ]) {
      const { reason, message } = await cluster.run(errorOf(call()));
      expect([reason, message.includes('worker')], `${call}: ${message}`).to.deep.equal(['INPUT_INVALID', true]);
    }
  });

  it('is rejected, not redirected, if a call by name is for an actor at another worker', async () => {
    const { cluster, client } = await start();
    await cluster.run(Room.at(client, 'a').get());
    const call = (worker: string) =>
      client.callWorker('room.get', { key: 'a' }, undefined, { worker }).catch(({ reason }: RpcError) => reason);
    const results = await cluster.run(Promise.all(['w1', 'w2', 'w3'].map(call)));
    expect(results).to.have.members([1, 'INPUT_INVALID', 'INPUT_INVALID']);
  });
});

describe('a filter with the key id', () => {
  it('selects workers for calls and lists', async () => {
    const { cluster, client } = await start();
    expect(await cluster.run(answering(client, { filter: 'id!=w1' }))).to.deep.equal(['w2', 'w3']);
    expect(client.workers('id not in (w1,idle)').map(({ id }) => id)).to.deep.equal(['w2', 'w3']);
    const results = await cluster.run(client.all(Work).get(undefined, { filter: 'id in (w1,w3)' }));
    expect(results.map(({ worker }) => worker)).to.deep.equal(['w1', 'w3']);
  });

  it('selects workers for jobs', async () => {
    const { work, run, advance, start, runs } = await jobCluster();
    start();
    const job = await run(work.once({}, { filter: 'id!=w1' }));
    await advance(5_000);
    expect(runs).to.deep.equal([]);
    start();
    await run(job.result());
    expect(runs.map(({ worker }) => worker.id)).to.deep.equal(['w2']);
  });
});
