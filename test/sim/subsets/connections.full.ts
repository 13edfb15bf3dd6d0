import { expect } from 'chai';
import type { ClusterClient } from '../../../src/client/index.js';
import { RemoteWorker } from '../../../src/client/workers/remote-worker.js';
import { readiness } from '../../../src/worker/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { atOnce, distinct, LargeCluster, oneByOne, Work } from './large-cluster.js';

/** The invariant: a client with one call in flight holds at most this many connections. */
const CONNECTIONS_MAX = 32;

function connectedIds(client: ClusterClient): string[] {
  return client.stats().workers.flatMap(({ id, connection }) => (connection === 'ready' ? [id] : []));
}

/** Makes one call at a time while the cluster grows from 10 to 210 workers. */
async function growUnderCalls(): Promise<{ connections: number; newShare: number }> {
  const cluster = await LargeCluster.start(10);
  const client = await cluster.connect({ slowStartMs: 0 });
  const call = () => client.service(Work).write(2);
  const added = new Set<string>();
  let last = { result: [] as string[], connections: 0 };
  for (let step = 0; step < 10; step += 1) {
    for (const id of await cluster.grow(20)) if (step >= 5) added.add(id);
    last = await cluster.observe(client, oneByOne(100, call));
  }
  return { connections: last.connections, newShare: last.result.filter((id) => added.has(id)).length / 100 };
}

describe('the connections of a client in a large cluster', function () {
  this.timeout(300_000);

  it('are shared by all methods, follow the load, and are closed when idle', async () => {
    const cluster = await LargeCluster.start(80);
    const client = await cluster.connect();
    const { read, write, pooled } = client.service(Work);
    await cluster.pass(200);
    expect(cluster.connectionsOf(client), 'before any call').to.equal(1);
    const light = await cluster.observe(
      client,
      oneByOne(300, (index) => [read, write, pooled][index % 3]!(1)),
    );
    expect(light.connections).to.equal(17);

    expect(distinct(await cluster.run(atOnce(80, () => write(100)))), 'a burst').to.equal(80);
    await cluster.run(
      oneByOne(62, () => write(1_000)),
      70_000,
    );
    expect(cluster.connectionsOf(client), 'a minute later').to.be.at.most(17);

    await cluster.pass(61_000);
    expect(cluster.connectionsOf(client), 'idle').to.equal(1);
    await cluster.run(write(1));
    expect(client.stats().workers.filter(({ resumed }) => resumed)).to.have.length(1);
    expect(client.stats().latencyMs.data.count).to.equal(300 + 80 + 62 + 1);
  });

  it('stay open with 32 workers, all of which get calls', async () => {
    const cluster = await LargeCluster.start(32);
    const client = await cluster.connect();
    expect(distinct(await cluster.run(oneByOne(400, () => client.service(Work).write(1))))).to.equal(32);
    await cluster.pass(61_000);
    expect(connectedIds(client)).to.have.length(32);
  });

  it('are reused after a burst', async () => {
    const cluster = await LargeCluster.start(100);
    const client = await cluster.connect();
    const { write } = client.service(Work);
    await cluster.run(atOnce(25, () => write(10)));
    expect(
      (
        await cluster.observe(
          client,
          oneByOne(400, () => write(1)),
        )
      ).connections,
    ).to.be.at.most(25 + 16);
  });

  for (const [strategy, size] of [
    ['leastConnections', 40],
    ['roundRobin', 20],
  ] as const) {
    it(`take over the calls of handshakes that hang, with ${strategy}`, async () => {
      const cluster = await LargeCluster.start(size);
      const client = await cluster.connect({ strategy, warmConnections: false });
      cluster.isolate(client, [...cluster.workers.values()].slice(0, 10));
      const used = await cluster.run(atOnce(200, () => client.service(Work).write(1, { timeoutMs: 1_500 })));
      expect(distinct(used)).to.equal(size - 10);
      expect(client.stats().workers.every(({ outstanding }) => outstanding === 0)).to.equal(true);
    });
  }

  it('find workers that have become ready while no director runs', async () => {
    const model = readiness('model');
    const cluster = await LargeCluster.start(40, [model]);
    const client = await cluster.connect();
    const { write } = client.service(Work);
    model.setUnready('loading');
    await cluster.pass(500);
    await cluster.run(errorOf(write(1)));
    cluster.crash(cluster.nodes[0]!);
    expect((await cluster.observe(client, cluster.sleep(10_000))).connections).to.be.at.most(CONNECTIONS_MAX);
    model.setReady();
    await cluster.pass(6_000);
    expect(distinct(await cluster.run(atOnce(100, () => write(1))))).to.equal(40);
  });

  it('search a saturated pool once, and then find a new worker', async () => {
    const cluster = await LargeCluster.start(100);
    const [other, client] = [await cluster.connect(), await cluster.connect()];
    void atOnce(100, () => other.service(Work).pooled(25_000));
    await cluster.pass(500);
    const call = client.service(Work).pooled(1);
    const seen = new Set<object>();
    const endMs = cluster.clock.nowMs() + 8_000;
    await cluster.until(() => {
      for (const connection of cluster.endpoint(client).connections()) seen.add(connection);
      return cluster.clock.nowMs() >= endMs;
    });
    expect(seen.size).to.be.within(100, 115);
    const [added] = await cluster.grow(1);
    expect(await cluster.run(call, 300)).to.equal(added);
  });

  it('widen for a burst of streams', async () => {
    const cluster = await LargeCluster.start(100);
    const { list } = (await cluster.connect()).service(Work);
    const first = async () => (await list(50)[Symbol.asyncIterator]().next()).value;
    expect(distinct(await cluster.run(atOnce(300, first)))).to.be.above(85);
  });

  it('move to new workers without growing in number', async () => {
    const { connections, newShare } = await growUnderCalls();
    expect(connections).to.be.at.most(CONNECTIONS_MAX);
    expect(newShare).to.be.within(0.2, 0.8);
  });

  it('exceed their limit in a mutant that never releases a worker', async () => {
    const { release } = RemoteWorker.prototype;
    RemoteWorker.prototype.release = () => undefined;
    try {
      expect((await growUnderCalls()).connections).to.be.above(CONNECTIONS_MAX);
    } finally {
      RemoteWorker.prototype.release = release;
    }
  });

  it('are replaced when the whole subset becomes unreachable', async () => {
    const cluster = await LargeCluster.start(80);
    const client = await cluster.connect();
    const { read } = client.service(Work);
    const before = await cluster.run(oneByOne(200, () => read(1)));
    for (const id of new Set(before)) cluster.crash(cluster.workers.get(id)!);
    const after = await cluster.run(oneByOne(200, () => read(50)));
    expect(distinct(after)).to.be.within(16, 20);
  });

  it('stay few while all leases have expired', async () => {
    const cluster = await LargeCluster.start(100);
    const client = await cluster.connect();
    const { write } = client.service(Work);
    await cluster.run(oneByOne(100, () => write(1)));
    for (const worker of cluster.workers.values()) cluster.isolate(worker, cluster.nodes);
    const { connections } = await cluster.observe(
      client,
      oneByOne(300, () => write(50)),
    );
    expect(client.workers()).to.have.length(0);
    expect(connections).to.be.at.most(CONNECTIONS_MAX);

    const late = await cluster.connect();
    const first = await cluster.observe(
      late,
      oneByOne(100, () => late.service(Work).write(50)),
    );
    expect(first.connections, 'of a client that starts now').to.be.at.most(CONNECTIONS_MAX);
  });

  it('stay few when a call fails at every worker', async () => {
    const cluster = await LargeCluster.start(150);
    const client = await cluster.connect();
    const { connections } = await cluster.observe(
      client,
      oneByOne(2_000, () => errorOf(client.service(Work).fail(1))),
    );
    expect(client.stats().workers.some(({ ejected }) => ejected)).to.equal(true);
    expect(connections, 'the members, as many ejected workers, and the director').to.be.at.most(16 + 16 + 1);
  });

  it('stay in the zone, and with the worker of a hashKey, during their handshakes', async () => {
    const cluster = await LargeCluster.start(40);
    const client = await cluster.connect({ zone: 'a' });
    const { write } = client.service(Work);
    expect(distinct(await cluster.run(atOnce(20, () => write(1, { hashKey: 'k' }))))).to.equal(1);
    const used = await cluster.run(atOnce(100, () => write(1)));
    expect([...new Set(used)].sort()).to.deep.equal(client.workers('zone=a').map(({ id }) => id));
    expect(distinct(await cluster.run(atOnce(1_000, () => write(1)))), 'an overload spills over').to.equal(40);
  });

  it('reach every worker for a backlog of queued calls', async () => {
    const cluster = await LargeCluster.start(100);
    const { pooled } = (await cluster.connect()).service(Work);
    const startMs = cluster.clock.nowMs();
    await cluster.run(atOnce(300, () => pooled(1_000)));
    expect(cluster.clock.nowMs() - startMs).to.be.below(3_300);
  });

  it('find the only free slot, a few at a time', async () => {
    const cluster = await LargeCluster.start(100);
    const [other, client] = [await cluster.connect(), await cluster.connect()];
    const members = await cluster.run(oneByOne(200, () => client.service(Work).pooled(1)));
    const free = [...cluster.workers.keys()].find((id) => !members.includes(id));
    void atOnce(99, () => other.service(Work).pooled(25_000, { filter: `name!=${free}` }));
    await cluster.pass(500);
    const { result, connections } = await cluster.observe(client, client.service(Work).pooled(1, { timeoutMs: 3_000 }));
    expect(result).to.equal(free);
    expect(connections).to.be.at.most(CONNECTIONS_MAX);
  });
});
