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

/** Starts a worker whose client has no list of workers yet, and pauses the director. */
async function start() {
  const cluster = new ActorCluster('nested timeouts');
  await cluster.begin(1, []);
  await cluster.run(grantToWorkers(cluster.operator.admin, ['call:work.*']));
  const service = implement(Work, {
    outer: (name, { client }) => NESTED[name]!(client).catch(({ reason }: RpcError) => reason),
    remaining: (_, context) => context.remainingMs(),
    list: () => [1],
  });
  cluster.worker('w1', [service]);
  const work = cluster.client().service(Work);
  await cluster.pass(1_000);
  cluster.pause(cluster.nodes[0]!);
  return { cluster, work };
}

describe('the first nested call of a worker, while no director responds', () => {
  for (const name of Object.keys(NESTED)) {
    it(`ends at its timeout if it is a ${name}`, async () => {
      const { cluster, work } = await start();
      expect(await cluster.run(work.outer(name), TIMEOUT_MS + 100)).to.equal('DEADLINE');
    });
  }

  it('counts the wait for a director towards its timeout', async () => {
    const { cluster, work } = await start();
    const remainingMs = work.outer('call');
    await cluster.pass(1_000);
    cluster.resume(cluster.nodes[0]!);
    expect(await cluster.run(remainingMs)).to.be.within(1, TIMEOUT_MS - 900);
  });
});
