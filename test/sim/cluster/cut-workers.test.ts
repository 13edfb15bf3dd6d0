import { expect } from 'chai';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

const Work = defineService('work', { read: unary<void, string>({ idempotent: true }), write: unary<void, string>() });

async function start() {
  const cluster = new SimulatedCluster('cut workers');
  await cluster.director();
  const [victim] = ['w1', 'w2'].map((id) => cluster.worker(id, [implement(Work, { read: () => id, write: () => id })]));
  const client = cluster.client();
  const w1 = () => client.stats().workers.find(({ id }) => id === 'w1')!;
  await cluster.until(() => client.stats().workers.filter(({ connection }) => connection === 'ready').length === 2);
  const path = [cluster.endpoint(client).address, victim!.address] as const;
  return { cluster, work: client.service(Work), w1, path };
}

describe('a registered worker whose path to one client is cut', () => {
  it('is not connected and gets no calls from that client, until the path is healed', async () => {
    const { cluster, work, w1, path } = await start();
    cluster.network.cut(...path);
    // The client gives up the connection after `rpc.silenceMs`.
    for (const endMs = cluster.clock.nowMs() + 7_000; cluster.clock.nowMs() < endMs;) {
      await cluster.run(Promise.all([work.read(), work.read()]));
      await cluster.clock.advance(500);
    }
    const { calls } = w1();
    for (let step = 0; step < 40; step++) {
      expect(w1().connection).to.not.equal('ready');
      expect(await cluster.run(Promise.all([work.read(), work.write()]))).to.deep.equal(['w2', 'w2']);
      await cluster.clock.advance(500);
    }
    expect(w1().calls).to.equal(calls);
    cluster.network.heal(...path);
    await cluster.until(() => w1().connection === 'ready');
  });
});
