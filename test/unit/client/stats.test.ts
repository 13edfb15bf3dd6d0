import { expect } from 'chai';
import { FakeCluster, GET } from './fake-cluster.js';

describe("a client's statistics", () => {
  it('show whether the connection to a worker has long packets', async () => {
    const cluster = new FakeCluster({ workers: 1 });
    const longPackets = () => cluster.client.stats().workers.map((worker) => worker.longPackets);
    expect(longPackets()).to.deep.equal([false]);
    const result = cluster.client.unary(GET, {});
    const channel = cluster.holder();
    channel.answer('value');
    await result;
    channel.longPackets = true;
    expect(longPackets()).to.deep.equal([true]);
  });
});
