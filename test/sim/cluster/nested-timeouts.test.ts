import { expect } from 'chai';
import type { RpcError } from '../../../src/base/index.js';
import type { ContextClient } from '../../../src/client/index.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const Work = defineService('work', {
  outer: unary<string, unknown>(),
  remaining: unary<void, number | undefined>(),
  list: serverStream<void, number>(),
});
const TIMEOUT_MS = 4_000;

const NESTED: Record<string, (client: ContextClient) => Promise<unknown>> = {
  call: (client) => client.service(Work).remaining(undefined, { timeoutMs: TIMEOUT_MS }),
  async stream(client) {
    for await (const _ of client.service(Work).list(undefined, { timeoutMs: TIMEOUT_MS }));
  },
};

async function start(permissions: readonly string[]) {
  const cluster = new ActorCluster('nested timeouts');
  await cluster.begin(1, []);
  const grant = (granted: readonly string[]) => cluster.run(grantToWorkers(cluster.operator.admin, granted));
  await grant(permissions);
  const service = implement(Work, {
    outer: (name, { client }) => NESTED[name]!(client).catch(({ reason }: RpcError) => reason),
    remaining: (_, context) => context.remainingMs(),
    list: () => [1],
  });
  const worker = cluster.worker('w1', [service]);
  const work = cluster.client().service(Work);
  await cluster.pass(1_000);
  return { cluster, work, worker, grant };
}

/** Closes the worker's client, so that its next one has no list of workers, and pauses the director. */
async function startWithoutList() {
  const { cluster, work, worker } = await start(['call:work.*']);
  await cluster.run(worker.client().then((client) => client.close()));
  cluster.pause(cluster.nodes[0]!);
  return { cluster, work };
}

describe('the first nested call of a worker', () => {
  it('needs no director', async () => {
    const { cluster, work } = await start(['call:work.*']);
    cluster.crash(cluster.nodes[0]!);
    await cluster.pass(30_000);
    expect(await cluster.run(work.outer('call'))).to.be.within(1, TIMEOUT_MS);
  });

  it('needs no director if the worker has got its permission after its start', async () => {
    const { cluster, work, grant } = await start(['read:shop/*']);
    await grant(['call:work.*']);
    await cluster.pass(1_000);
    cluster.crash(cluster.nodes[0]!);
    expect(await cluster.run(work.outer('call'))).to.be.within(1, TIMEOUT_MS);
  });
});

describe('a nested call of a worker that has no list of workers, while no director responds', () => {
  for (const name of Object.keys(NESTED)) {
    it(`ends at its timeout if it is a ${name}`, async () => {
      const { cluster, work } = await startWithoutList();
      expect(await cluster.run(work.outer(name), TIMEOUT_MS + 100)).to.equal('DEADLINE');
    });
  }

  it('counts the wait for a director towards its timeout', async () => {
    const { cluster, work } = await startWithoutList();
    const remainingMs = work.outer('call');
    await cluster.pass(1_000);
    cluster.resume(cluster.nodes[0]!);
    expect(await cluster.run(remainingMs)).to.be.within(1, TIMEOUT_MS - 900);
  });
});
