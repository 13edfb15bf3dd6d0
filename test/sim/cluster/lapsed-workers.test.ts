import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Options } from '../../../src/config/index.js';
import { formatMetrics } from '../../../src/observability/index.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';
import { ids } from './simulated-cluster.js';

const Work = defineService('work', {
  read: unary<void, string>({ idempotent: true }),
  write: unary<void, string>(),
  pooled: unary<void, string>({ concurrency: 2 }),
  list: serverStream<void, string>(),
});

async function start(count: number, options: Options = {}) {
  const cluster = new ActorCluster(`lapsed ${count}`, options);
  await cluster.begin(1, []);
  const startWorker = (id: string): Worker => {
    const work = () => cluster.sleep(5).then(() => id);
    async function* list() {
      yield await work();
    }
    return cluster.worker(id, [implement(Work, { read: work, write: work, pooled: work, list })]);
  };
  const workers = Array.from({ length: count }, (_, index) => startWorker(`w${index + 1}`));
  const client = cluster.client();
  await cluster.run(client.begin(10_000));
  await cluster.until(() => client.workers().length === count);
  await cluster.pass(100);

  /** Cuts workers off from the director, and waits until their leases have expired. Returns a function that heals. */
  async function lapse(...some: Worker[]): Promise<() => void> {
    const heals = some.map((worker) => cluster.isolate(worker, cluster.nodes));
    await cluster.until(() => client.workers().every(({ id }) => some.every((worker) => worker.id !== id)));
    return () => {
      for (const heal of heals) heal();
    };
  }
  /** The workers that answer 60 concurrent plain calls. */
  async function answering(caller: ClusterClient = client): Promise<string[]> {
    const calls = Array.from({ length: 60 }, () => caller.service(Work).write());
    return [...new Set(await cluster.run(Promise.all(calls)))].sort();
  }
  /** The error of a call, and how long it took. */
  async function failure(call: Promise<unknown>): Promise<{ error: RpcError; ms: number }> {
    const startMs = cluster.clock.nowMs();
    const error = await cluster.run(call.then(() => expect.fail('the call succeeded'), RpcError.from));
    return { error, ms: cluster.clock.nowMs() - startMs };
  }
  return { cluster, client, calls: client.service(Work), workers, lapse, answering, failure, startWorker };
}

describe('a worker whose lease has expired', () => {
  it('answers every kind of call, although the registry does not list it', async () => {
    const { cluster, client, calls, workers, lapse } = await start(1);
    await lapse(...workers);
    for (const idleMs of [0, 20_000]) {
      await cluster.pass(idleMs);
      const first = async () => (await calls.list()[Symbol.asyncIterator]().next()).value;
      const made = [calls.read(), calls.write(), calls.pooled(), first(), client.callWorker('work.write', undefined)];
      expect(await cluster.run(Promise.all(made))).to.deep.equal(Array(5).fill('w1'));
    }
    expect(client.workers()).to.deep.equal([]);
    expect(client.stats().workers.map(({ suspected }) => suspected)).to.deep.equal([true]);
    expect(await formatMetrics(client)).to.match(/^flotilla_client_lapsed_workers 1$/m);
  });

  it('is a last resort, an equal when most have lapsed, and an ordinary worker when it registers again', async () => {
    const { cluster, client, calls, workers, lapse, answering } = await start(3);
    const heal = await lapse(workers[0]!);
    expect(await answering()).to.deep.equal(['w2', 'w3']);
    expect(await cluster.run(calls.write(undefined, { filter: 'name=w1' }))).to.equal('w1');
    await lapse(workers[1]!);
    await cluster.pass(100);
    expect(await answering()).to.deep.equal(['w1', 'w2', 'w3']);
    heal();
    await cluster.until(() => client.workers().length === 2);
    expect(await answering()).to.deep.equal(['w1', 'w3']);
  });

  it('takes over the idempotent calls of a registered worker that dies', async () => {
    const { cluster, calls, workers, lapse, answering } = await start(2);
    await lapse(workers[0]!);
    cluster.crash(workers[1]!);
    expect(await cluster.run(calls.read(), 1_100)).to.equal('w1');
    expect(await answering()).to.deep.equal(['w1']);
  });

  it('is used while it runs 10 % of the time', async () => {
    const { cluster, workers, lapse, answering } = await start(1);
    cluster.process(workers[0]!).starve(0.1, 1_000);
    await lapse(...workers);
    for (let round = 0; round < 10; round += 1) {
      expect(await answering()).to.deep.equal(['w1']);
      await cluster.pass(1_300);
    }
  });

  it('is found by a new client', async () => {
    const { cluster, workers, lapse, answering } = await start(2);
    await lapse(...workers);
    cluster.crash(workers[1]!);
    const late = cluster.client('late');
    await cluster.until(() => late.registry.connected);
    expect(await answering(late)).to.deep.equal(['w1']);
  });

  it('gets a broadcast if it responds', async () => {
    const { cluster, client, workers, lapse } = await start(3);
    cluster.crash(workers[0]!);
    await lapse(workers[0]!, workers[1]!);
    const late = cluster.client('late');
    await cluster.until(() => late.registry.connected);
    for (const caller of [client, late]) {
      const results = await cluster.run(caller.callAllWorkers('work.write', undefined));
      expect(results.map(({ worker, ok }) => `${worker} ${ok}`)).to.deep.equal(['w2 true', 'w3 true']);
    }
  });

  it('fails a broadcast if it is dead, and was the last worker of its service', async () => {
    const { cluster, client, workers, lapse, failure } = await start(1);
    cluster.crash(workers[0]!);
    await lapse(...workers);
    expect((await failure(client.callAllWorkers('work.write', undefined))).error.reason).to.equal('NO_WORKER');
  });

  it('gets no call if it is dead, so that calls fail as not executed', async () => {
    const { cluster, client, calls, workers, lapse, failure } = await start(1);
    cluster.crash(workers[0]!);
    await lapse(...workers);
    expect(client.stats().workers).to.deep.equal([]);
    const short = await failure(calls.write(undefined, { timeoutMs: 500 }));
    const first = await failure(calls.write());
    const second = await failure(calls.write());
    for (const { error } of [short, first, second])
      expect(error).to.include({ reason: 'NO_WORKER', maybeExecuted: false });
    expect(short.ms + first.ms).to.be.within(4_800, 5_300);
    expect(first.error.message).to.include('lost their lease and do not respond: 1');
    expect(second.ms).to.equal(0);
  });

  it('lets idempotent calls wait for a successor, but only shortly after the expiry', async () => {
    const { cluster, client, calls, workers, lapse, failure, startWorker } = await start(1);
    cluster.crash(workers[0]!);
    await lapse(...workers);
    await cluster.pass(8_000);
    const waiting = Promise.all([calls.read(), client.callWorker('work.read', undefined)]);
    await cluster.pass(3_000);
    expect((await failure(calls.read())).ms).to.equal(0);
    startWorker('w2');
    expect(await cluster.run(waiting)).to.deep.equal(['w2', 'w2']);
  });

  it('is used again when it responds after a long silence', async () => {
    const { cluster, client, calls, workers, lapse } = await start(1);
    const heal = cluster.isolate(client, workers);
    await lapse(...workers);
    await cluster.pass(20_000);
    const waiting = calls.pooled();
    await cluster.pass(7_000);
    heal();
    expect(await cluster.run(waiting, 10_000)).to.equal('w1');
  });

  it('is tried again alongside a healthy one, if most workers have lapsed', async () => {
    const { cluster, client, workers, lapse, answering } = await start(3);
    const heal = cluster.isolate(client, workers.slice(1));
    await lapse(...workers.slice(1));
    await cluster.pass(15_000);
    heal();
    await cluster.pass(20_000);
    expect(await answering()).to.deep.equal(['w1', 'w2', 'w3']);
  });

  it('is tried less and less often while it stays silent', async () => {
    const { cluster, client, calls, workers, lapse } = await start(1);
    cluster.crash(workers[0]!);
    await lapse(...workers);
    calls.pooled(undefined, { timeoutMs: 0 }).catch(() => undefined);
    await cluster.pass(100_000);
    const endpoint = cluster.endpoint(client);
    const connect = endpoint.connect.bind(endpoint);
    let dials = 0;
    endpoint.connect = (...args) => {
      dials += 1;
      return connect(...args);
    };
    await cluster.pass(65_000);
    expect(dials).to.be.within(1, 10);
  });

  it('finishes a call after a pause shorter than rpc.silenceMs, however long it was idle', async () => {
    const { cluster, calls, workers, lapse } = await start(1);
    await lapse(...workers);
    for (const idleMs of [1_000, 2_400]) {
      await cluster.pass(idleMs);
      cluster.pause(workers[0]!);
      cluster.clock.setTimer(4_000, () => cluster.resume(workers[0]!));
      expect(await cluster.run(calls.write())).to.equal('w1');
    }
  });

  it('gets no calls once it drains or is replaced', async () => {
    const { cluster, client, calls, workers, lapse, failure, startWorker } = await start(2);
    await lapse(...workers);
    await cluster.run(workers[0]!.drain({ timeoutMs: 1_000 }));
    const drained = await failure(calls.write(undefined, { filter: 'name=w1' }));
    expect(drained.error.reason).to.equal('NO_WORKER');
    expect(drained.ms).to.equal(0);
    const successor = startWorker('w2');
    await cluster.until(() => ids(client.workers()).includes('w2'));
    await cluster.run(calls.write());
    expect([workers[1]!, successor].map((each) => each.stats().server.dataCallsStarted)).to.deep.equal([0, 1]);
  });

  it('gets no calls once its certificate is denied, although it does not know that', async () => {
    const { cluster, client, calls, workers, lapse, failure } = await start(1);
    await lapse(...workers);
    const { fingerprint } = testIdentity('worker', 'w1');
    await cluster.run(cluster.operator.admin.denyCertificate(fingerprint));
    await cluster.until(() => cluster.deniedBy(client).length === 1);
    expect((await failure(calls.write())).error.maybeExecuted).to.equal(false);
    expect(workers[0]!.stats().server.dataCallsStarted).to.equal(0);
  });

  it('gets no calls with a lapsedMsMax of 0', async () => {
    const { calls, workers, lapse, failure } = await start(1, { balancing: { lapsedMsMax: 0 } });
    await lapse(...workers);
    for (const call of [calls.read, calls.write]) {
      const { error, ms } = await failure(call());
      expect([error.reason, ms]).to.deep.equal(['NO_WORKER', 0]);
    }
  });

  it('is used for lapsedMsMax, not counting the time in which the client reaches no director', async () => {
    const { cluster, client, calls, workers, lapse, answering, failure } = await start(1, {
      balancing: { lapsedMsMax: '1m' },
    });
    await lapse(...workers);
    const heal = cluster.isolate(client, cluster.nodes);
    await cluster.until(() => !client.registry.connected);
    await cluster.pass(60_000);
    heal();
    await cluster.until(() => client.registry.connected);
    await cluster.pass(50_000);
    expect(await answering()).to.deep.equal(['w1']);
    const late = cluster.client('late');
    await cluster.until(() => late.registry.connected);
    expect((await failure(late.service(Work).write())).error.reason).to.equal('NO_WORKER');
    await cluster.pass(10_000);
    expect((await failure(calls.write())).error.reason).to.equal('NO_WORKER');
  });
});
