import { expect } from 'chai';
import { checkOptions } from '../../../src/client/options.js';
import type { Cluster, Worker } from '../../../src/index.js';
import { channelOpener, closeSockets, openNode } from '../../../src/node/index.js';
import { methodRef } from '../../../src/rpc/index.js';
import { errorOf, Probe, probeService, startCluster } from './support.js';

describe('a hello that names another cluster', () => {
  const executed = { once: 0 };
  let cluster: Cluster;
  let worker: Worker;
  before(async () => {
    cluster = await startCluster(0);
    worker = await cluster.addWorker({ services: [probeService('w1', executed)] });
  });
  after(() => cluster.close());

  for (const protocol of ['quic', 'tcp'] as const) {
    it(`is accepted over ${protocol} only by the worker process that it names`, async () => {
      const tls = await cluster.tls('client', 'stranger');
      const { node, settings } = checkOptions({ tls, directors: cluster.addresses, transport: { protocol } });
      const runtime = await openNode(node);
      const { address, id } = worker;
      async function call(instance: string): Promise<unknown> {
        const other = { id: 'other', accepts: () => true };
        const channel = channelOpener(runtime, settings)({ address, role: 'worker', id, instance, cluster: other });
        return await channel.unary(methodRef(Probe, 'once'), { ms: 0 }).finally(() => channel.close());
      }
      try {
        executed.once = 0;
        const error = await errorOf(call('former'));
        expect(error).to.include({ code: 'UNAVAILABLE', maybeExecuted: false });
        expect(error.message).to.include('not in the cluster of the caller');
        expect([await call(worker.instance), executed.once]).to.deep.equal(['w1', 1]);
      } finally {
        await closeSockets(runtime, 'the test has ended');
      }
    });
  }
});
