import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { RpcError } from '../../../src/base/index.js';
import type { Options } from '../../../src/config/index.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const Work = defineService('work', {
  read: unary<number, number>({ idempotent: true }),
  pooled: unary<number, number>({ idempotent: true, concurrency: 4 }),
  list: serverStream<number, number>({ idempotent: true }),
  write: unary<number, number>(),
  poison: unary<void, void>({ idempotent: true }),
});
const Cell = defineActor('cell', { read: unary<number, number>({ idempotent: true }) });

async function start(count: number, options: Options = {}) {
  const cluster = new ActorCluster(`interruptions ${count}`, options);
  const runs = new Map<number, number>();
  const crashed: string[] = [];
  const work = async (id: number): Promise<number> => {
    runs.set(id, (runs.get(id) ?? 0) + 1);
    await cluster.sleep(20);
    return id;
  };
  const cells = implementActor(Cell, { state: () => 0, handlers: { read: (_, id) => work(id) } });
  const startWorker = (id: string): Worker => {
    const service = implement(Work, {
      read: work,
      pooled: work,
      write: work,
      async *list(id) {
        yield await work(id);
      },
      poison: () => {
        crashed.push(id);
        cluster.crash(worker);
        return new Promise(() => undefined);
      },
    });
    const worker = cluster.worker(id, [service, cells]);
    return worker;
  };
  await cluster.begin(1, [cells]);
  const workers = Array.from({ length: count }, (_, index) => startWorker(`w${index + 1}`));
  const client = cluster.client();
  await cluster.pass(1_000);
  const calls = client.service(Work);
  let lastId = 0;

  /** Makes every kind of idempotent call, 4 times a second. Returns the messages of those that fail. */
  async function load(forMs: number): Promise<string[]> {
    const timeout = { timeoutMs: 40_000 };
    const first = async (id: number): Promise<unknown> => calls.list(id, timeout)[Symbol.asyncIterator]().next();
    const pending: Promise<unknown>[] = [];
    const failures: string[] = [];
    for (let passedMs = 0; passedMs < forMs; passedMs += 250) {
      const made = [
        calls.read(++lastId, timeout),
        calls.read(++lastId, { ...timeout, waitForReady: true }),
        calls.pooled(++lastId, timeout),
        first(++lastId),
        Cell.at(client, `key ${lastId % 7}`).read(++lastId, timeout),
      ];
      pending.push(...made.map((call) => call.catch((error) => failures.push(error.message))));
      await cluster.sleep(250);
    }
    await Promise.all(pending);
    return failures;
  }
  const failure = (call: Promise<unknown>): Promise<RpcError> =>
    cluster.run(
      call.then(() => expect.fail('the call succeeded'), RpcError.from),
      200_000,
    );
  return { cluster, client, calls, workers, runs, crashed, load, failure, startWorker };
}

describe('idempotent calls during an interruption of the network, in virtual time', () => {
  for (const [count, cutMs] of [
    [1, 7_000],
    [3, 3_000],
    [3, 20_000],
    [8, 7_000],
    [20, 12_000],
  ] as const) {
    it(`all succeed when the client is cut off from ${count} workers for ${cutMs} ms`, async () => {
      const { cluster, client, workers, runs, load } = await start(count);
      const failures = load(cutMs + 4_000);
      await cluster.pass(1_010);
      const heal = cluster.isolate(client, workers);
      await cluster.pass(cutMs);
      heal();
      expect(await cluster.run(failures)).to.deep.equal([]);
      expect(Math.max(...runs.values())).to.be.at.most(3);
      expect(client.stats()).to.include({ waiting: 0, retriesDenied: 0 });
    });
  }

  it('succeed when the workers also lose their leases, and so do new ones', async () => {
    const { cluster, client, calls, workers, load } = await start(3);
    const failures = load(2_000);
    await cluster.pass(1_010);
    const heals = workers.map((worker) => cluster.isolate(worker, [client, ...cluster.nodes]));
    await cluster.until(() => client.workers().length === 0);
    const late = calls.read(0);
    await cluster.pass(10_000);
    for (const heal of heals) heal();
    expect(await cluster.run(late)).to.equal(0);
    expect(await cluster.run(failures)).to.deep.equal([]);
  });

  it('succeed when more of them are in flight than the retry budget has tokens', async () => {
    const { cluster, client, workers, load } = await start(3, { retry: { budget: { tokensMax: 5 } } });
    const heal = cluster.isolate(client, workers);
    const failures = load(4_000);
    await cluster.pass(7_000);
    heal();
    expect(await cluster.run(failures)).to.deep.equal([]);
  });

  it('succeed when their only worker is restarted after its lease has expired', async () => {
    const { cluster, client, calls, workers, startWorker } = await start(1);
    const call = calls.read(1);
    cluster.crash(workers[0]!);
    await cluster.pass(15_000);
    expect(client.workers()).to.deep.equal([]);
    startWorker('w1');
    expect(await cluster.run(call)).to.equal(1);
  });

  it('fail at their deadline with the cause, and remain retryable, if the interruption lasts', async () => {
    const { cluster, client, calls, workers, failure } = await start(3);
    cluster.isolate(client, workers);
    const endMs = cluster.clock.nowMs() + 20_000;
    const error = await failure(calls.read(1, { timeoutMs: 20_000 }));
    expect(cluster.clock.nowMs()).to.be.closeTo(endMs, 5);
    expect(error).to.include({ reason: 'CONNECTION_LOST', retryable: true, maybeExecuted: true });
    expect(error.message).to.include('no worker could be reached before the deadline');
    expect(client.stats().waiting).to.equal(0);
  });

  it('remain retryable when the interruption uses up their attempts at workers that are alive', async () => {
    const { cluster, client, calls, workers, runs, failure } = await start(2, { retry: { attemptsMax: 2 } });
    const call = calls.read(1, { hedgeAfterMs: 5 });
    await cluster.until(() => runs.get(1) === 2);
    cluster.clock.setTimer(7_000, cluster.isolate(client, workers));
    const error = await failure(call);
    expect(error).to.include({ reason: 'CONNECTION_LOST', retryable: true, maybeExecuted: true });
    expect(error.message).not.to.include('workers were lost');
    expect(runs.get(1)).to.equal(2);
  });

  it('fail a minute after their last worker has gone, if they have no deadline', async () => {
    const { cluster, calls, workers, failure } = await start(1);
    cluster.crash(workers[0]!);
    const startMs = cluster.clock.nowMs();
    expect(await failure(calls.read(1, { timeoutMs: 0 }))).to.include({ reason: 'NO_WORKER', maybeExecuted: true });
    expect(cluster.clock.nowMs() - startMs).to.be.within(60_000, 70_000);
  });

  it('end when they are cancelled, and are limited by rpc.queuedCallsMax', async () => {
    const { cluster, client, calls, workers, failure } = await start(2, { rpc: { queuedCallsMax: 1 } });
    cluster.isolate(client, workers);
    const cancel = new AbortController();
    const first = calls.read(1, { signal: cancel.signal });
    await cluster.pass(8_000);
    expect((await failure(calls.read(2))).message).to.include('(rpc.queuedCallsMax)');
    cancel.abort();
    expect((await failure(first)).reason).to.equal('CANCELLED_BY_CALLER');
    expect(client.stats().waiting).to.equal(0);
  });

  it('do not include other calls, which fail with the connection and run at most once', async () => {
    const { cluster, client, calls, workers, runs, failure } = await start(3);
    // The connections are in use, so the call is sent without a ping.
    await cluster.run(client.callAllWorkers('work.read', 0));
    const heal = cluster.isolate(client, workers);
    expect(await failure(calls.write(1))).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true });
    heal();
    await cluster.pass(10_000);
    expect(runs.get(1) ?? 0).to.be.at.most(1);
  });
});

describe('a call that waits for the connection to a worker that is then replaced, in virtual time', () => {
  it('goes to the new process even if it is not idempotent, because it was never sent', async () => {
    const { cluster, workers, runs, startWorker } = await start(1);
    cluster.crash(workers[0]!);
    const client = cluster.client('c2');
    cluster.isolate(client, workers);
    await cluster.until(() => client.workers().length === 1);
    const call = client.service(Work).write(1);
    await cluster.pass(100);
    startWorker('w1');
    expect(await cluster.run(call)).to.equal(1);
    expect(runs.get(1)).to.equal(1);
  });
});

describe('a poison call, in virtual time', () => {
  const MANY_ATTEMPTS = { retry: { attemptsMax: 10 } };

  for (const [count, lost] of [
    [3, 2],
    [8, 3],
  ] as const) {
    it(`takes down at most half of ${count} workers, or two, if nothing restarts them`, async () => {
      const { calls, crashed, failure } = await start(count, MANY_ATTEMPTS);
      const error = await failure(calls.poison(undefined, { timeoutMs: 0 }));
      expect(error).to.include({ reason: 'CONNECTION_LOST', retryable: false });
      expect(crashed.length).to.be.within(lost, Math.max(2, count / 2));
      expect(error.message).to.include(`${crashed.length} workers were lost while they ran this call`);
    });
  }

  it('is not retryable at its deadline either', async () => {
    const { calls, crashed, failure } = await start(3, MANY_ATTEMPTS);
    expect(await failure(calls.poison())).to.include({ reason: 'CONNECTION_LOST', retryable: false });
    expect(crashed).to.have.lengthOf(2);
  });

  it('is not retryable when it has no attempts left', async () => {
    const { calls, crashed, failure } = await start(3, { retry: { attemptsMax: 2 } });
    expect(await failure(calls.poison())).to.include({ reason: 'CONNECTION_LOST', retryable: false });
    expect(crashed).to.have.lengthOf(2);
  });

  it('fails as soon as its workers have been restarted', async () => {
    const { cluster, calls, crashed, failure, startWorker } = await start(3, MANY_ATTEMPTS);
    const startMs = cluster.clock.nowMs();
    const call = calls.poison();
    call.catch(() => undefined);
    await cluster.until(() => crashed.length === 2);
    for (const id of crashed) startWorker(id);
    expect(await failure(call)).to.include({ reason: 'CONNECTION_LOST', retryable: false });
    expect(crashed).to.have.lengthOf(2);
    expect(cluster.clock.nowMs() - startMs).to.be.below(10_000);
  });
});
