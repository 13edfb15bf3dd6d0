import { expect } from 'chai';
import type { RpcError } from '../../../src/base/index.js';
import type { WorkerResult } from '../../../src/client/index.js';
import { type CallContext, defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';

/** How long each worker takes to answer. */
type Delays = Record<string, number>;

const Work = defineService('work', {
  wait: unary<Delays, string>(),
  list: serverStream<void, string>(),
  /** These call `wait` at every worker. */
  viaAll: unary<Delays, string[]>(),
  viaScatter: unary<Delays, string[]>(),
  viaOption: unary<Delays, string[]>(),
  viaName: unary<Delays, string[]>(),
});
const IDS = ['w1', 'w2', 'w3'];

function summary(results: readonly WorkerResult[]): string[] {
  return results.map((result) => `${result.worker} ${result.ok ? result.value : result.error.reason}`);
}

async function start() {
  const cluster = new ActorCluster('all workers');
  await cluster.begin(1, []);
  await cluster.run(grantToWorkers(cluster.operator.admin, ['call:work.*']));
  const client = cluster.client();
  const aborted: string[] = [];
  const workers = IDS.map((id) => {
    const wait = async (delays: Delays, { signal }: CallContext): Promise<string> => {
      await cluster.sleep(delays[id] ?? 0);
      if (signal.aborted) aborted.push(id);
      return 'done';
    };
    const service = implement(Work, {
      wait,
      list: () => [id],
      viaAll: async (delays, context) => summary(await context.client.all(Work).wait(delays)),
      viaOption: async (delays, context) => summary(await client.all(Work).wait(delays, { context })),
      viaName: async (delays, context) => summary(await context.client.callAllWorkers('work.wait', delays)),
      async viaScatter(delays, context) {
        const targets = client.workers().map(({ id: worker }) => ({ worker }));
        const results = await context.client.scatter(targets, undefined, ({ worker }, options) =>
          context.client.service(Work).wait(delays, { ...options, worker }),
        );
        return summary(results);
      },
    });
    return cluster.worker(id, [service]);
  });
  await cluster.until(() => client.workers().length === IDS.length);
  await cluster.pass(1_000);
  return { cluster, client, all: client.all(Work), workers, aborted };
}

describe('client.all', () => {
  it('sorts the entries by worker if it is awaited, and by arrival if it is read', async () => {
    const { cluster, all } = await start();
    const results = all.wait({ w1: 30, w2: 10, w3: 20 });
    expect(summary(await cluster.run(Array.fromAsync(results)))).to.deep.equal(['w2 done', 'w3 done', 'w1 done']);
    expect(summary(await results)).to.deep.equal(['w1 done', 'w2 done', 'w3 done']);
  });

  it('has what has arrived within the budget, and DEADLINE for a slow and for a crashed worker', async () => {
    const { cluster, all, workers } = await start();
    cluster.crash(workers[0]!);
    const results = await cluster.run(all.wait({ w3: 5_000 }, { timeoutMs: 200 }), 205);
    expect(summary(results)).to.deep.equal(['w1 DEADLINE', 'w2 done', 'w3 DEADLINE']);
  });

  it('reports a lost connection, and not a closed client, if a worker is replaced during its call', async () => {
    const { cluster, all, workers } = await start();
    const results = all.wait({ w1: 20_000 });
    await cluster.pass(100);
    cluster.crash(workers[0]!);
    cluster.worker('w1');
    expect(summary(await cluster.run(results))).to.deep.equal(['w1 CONNECTION_LOST', 'w2 done', 'w3 done']);
  });

  it('keeps its budget while an interceptor waits', async () => {
    const { cluster } = await start();
    const client = cluster.client('c2', 1, [() => () => new Promise(() => undefined)]);
    await cluster.until(() => client.workers().length === IDS.length);
    const results = await cluster.run(client.all(Work).wait({}, { timeoutMs: 200 }), 205);
    expect(summary(results)).to.deep.equal(IDS.map((id) => `${id} DEADLINE`));
  });

  it('cancels the other handlers when the loop is left', async () => {
    const { cluster, client, all, aborted } = await start();
    const readFirst = async (): Promise<string | undefined> => {
      for await (const { worker } of all.wait({ w1: 100, w3: 200 })) return worker;
      return undefined;
    };
    expect(await cluster.run(readFirst())).to.equal('w2');
    await cluster.pass(300);
    expect(aborted).to.deep.equal(['w1', 'w3']);
    expect(await cluster.run(client.drain({ timeoutMs: 0 }))).to.equal(true);
  });

  it('fails as a whole, awaited or read, if it cannot know its targets', async () => {
    const { cluster, client, all } = await start();
    const Other = defineService('other', { get: unary<void, void>() });
    for (const [scatter, expected] of [
      [client.all(Other).get(), 'NO_WORKER'],
      [all.wait({}, { filter: 'zone=' }), 'FILTER_INVALID'],
      // @ts-expect-error: only unary methods can be called at all workers
      [all.list(), 'KIND_MISMATCH'],
    ] as const) {
      await cluster.pass(1);
      for (const result of [Array.fromAsync(scatter), scatter]) {
        expect(await result.catch((error: RpcError) => error.reason ?? error.code)).to.equal(expected);
      }
    }
  });

  for (const method of ['viaAll', 'viaScatter', 'viaOption', 'viaName'] as const) {
    it(`leaves a handler the time for a partial answer (${method})`, async () => {
      const { cluster, client } = await start();
      const reply = client.service(Work)[method]({ w2: 5_000 }, { timeoutMs: 200 });
      expect(await cluster.run(reply)).to.deep.equal(['w1 done', 'w2 DEADLINE', 'w3 done']);
    });
  }
});

describe('client.all, with a paused worker whose lease has just expired,', () => {
  async function startLapsed() {
    const { cluster, workers } = await start();
    cluster.pause(workers[0]!);
    await cluster.until(() => cluster.operator.workers().length === 2);
    const client = cluster.client('late');
    await cluster.until(() => client.observedWorkers().length === IDS.length);
    return { cluster, client, all: client.all(Work) };
  }

  it('has no entry for it once it has missed a ping', async () => {
    const { cluster, all } = await startLapsed();
    expect(summary(await cluster.run(Array.fromAsync(all.wait({}))))).to.have.members(['w2 done', 'w3 done']);
  });

  it('has an entry for it if the budget ends during the ping', async () => {
    const { cluster, all } = await startLapsed();
    const results = await cluster.run(all.wait({}, { timeoutMs: 100 }), 105);
    expect(summary(results)).to.deep.equal(['w1 DEADLINE', 'w2 done', 'w3 done']);
  });

  it('has an entry for it if the call is cancelled or the client closed during the ping', async () => {
    for (const reason of ['CANCELLED_BY_CALLER', 'CLOSED']) {
      const { cluster, client, all } = await startLapsed();
      const cancel = new AbortController();
      const results = all.wait({}, { signal: cancel.signal });
      await cluster.pass(100);
      if (reason === 'CLOSED') await cluster.run(client.close());
      else cancel.abort();
      expect(summary(await cluster.run(results))).to.deep.equal([`w1 ${reason}`, 'w2 done', 'w3 done']);
    }
  });
});
