import { expect } from 'chai';
import { atOnce, distinct, LargeCluster, Work } from './large-cluster.js';

describe("a new client's first calls", () => {
  it('move to a connected worker if the handshake that they wait for hangs', async () => {
    const cluster = await LargeCluster.start(3);
    const client = await cluster.connect();
    expect(client.stats().workers.map(({ connection }) => connection)).to.not.include('ready');
    cluster.isolate(client, [...cluster.workers.values()].slice(0, 1));
    const used = await cluster.run(atOnce(30, () => client.service(Work).write(1, { timeoutMs: 1_500 })));
    expect(distinct(used)).to.equal(2);
  });

  it('wait for the worker of their hashKey', async () => {
    const cluster = await LargeCluster.start(3);
    const client = await cluster.connect();
    cluster.isolate(client, [...cluster.workers.values()].slice(0, 1));
    const call = (index: number) => client.service(Work).write(1, { timeoutMs: 1_500, hashKey: `key-${index}` });
    const outcomes = await cluster.run(atOnce(30, (index) => call(index).catch((error) => error.reason)));
    expect(outcomes).to.include('DEADLINE');
  });
});
