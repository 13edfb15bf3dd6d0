import { expect } from 'chai';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

describe('key-value writes in a partition', () => {
  for (const isolated of [0, 1]) {
    it(`reach the leader through one follower if the other is isolated (follower ${isolated})`, async () => {
      const { cluster, client, leader, followers, directors, links } = await start();
      links('cut', client, [leader]);
      links('cut', followers[isolated]!, directors);
      const { revision } = await cluster.run(client.metadata.put('key', '', { timeoutMs: 30_000 }));
      expect(revision).to.be.above(0);
    });
  }

  it('are not executed long after they were cancelled', async () => {
    const { cluster, client, directors, links } = await start();
    for (const director of directors) links('cut', director, directors);
    await cluster.clock.advance(3_000);
    const controller = new AbortController();
    cluster.clock.setTimer(100, () => controller.abort());
    client.metadata.put('cancelled', '', { timeoutMs: 600_000, signal: controller.signal }).catch(() => undefined);
    await cluster.clock.advance(6_000);
    for (const director of directors) links('heal', director, directors);
    await cluster.clock.advance(10_000);
    expect(await cluster.run(client.metadata.get('cancelled'))).to.equal(undefined);
  });

  it('are cancelled one by one, although they could share a call', async () => {
    const { cluster, client, directors, links } = await start();
    const writers = [client, ...directors];
    await cluster.run(Promise.all(writers.map(({ metadata }) => metadata.put('key', ''))));
    for (const director of directors) links('cut', director, directors);
    await cluster.clock.advance(3_000);
    const controller = new AbortController();
    cluster.clock.setTimer(100, () => controller.abort());
    const put = (key: string, signal?: AbortSignal) =>
      Promise.allSettled(writers.map(({ metadata }) => metadata.put(key, '', { timeoutMs: 600_000, signal })));
    const puts = [put('kept'), put('cancelled', controller.signal), put('cancelled', controller.signal)];
    await cluster.clock.advance(1_000);
    for (const director of directors) links('heal', director, directors);
    await cluster.run(Promise.all(puts));
    const { items } = await cluster.run(client.metadata.range({ prefix: '' }));
    expect(items.map(({ key }) => key)).to.deep.equal(['kept', 'key']);
  });

  it('keep their own timeouts if they share a call', async () => {
    const { cluster, client, leader, followers, links } = await start();
    links('cut', leader, followers);
    const startMs = cluster.clock.nowMs();
    const puts = [120, 200].map((timeoutMs) =>
      client.metadata
        .put('key', '', { timeoutMs })
        .catch(({ reason, maybeExecuted }) => [reason, maybeExecuted, Math.round(cluster.clock.nowMs() - startMs)]),
    );
    expect(await cluster.run(Promise.all(puts))).to.deep.equal([
      ['DEADLINE', true, 120],
      ['DEADLINE', true, 200],
    ]);
  });

  it('of a deposed leader are retried in order as soon as it rejoins', async () => {
    const { cluster, leader, followers, links } = await start();
    await cluster.run(leader.metadata.put('key', ''));
    links('cut', leader, followers);
    const puts: Promise<{ readonly revision: number }>[] = [];
    for (let step = 0; step < 20; step += 1) {
      puts.push(leader.metadata.put('key', '', { timeoutMs: 4_500 }));
      await cluster.clock.advance(20);
    }
    await cluster.until(() => followers.some((director) => metadataOf(director).group.leadership.isLeading));
    links('heal', leader, followers);
    const revisions = (await cluster.run(Promise.all(puts))).map(({ revision }) => revision);
    expect(revisions).to.deep.equal(revisions.toSorted((a, b) => a - b));
  });
});

async function start() {
  const cluster = new SimulatedCluster('partitioned writes', {}, 2 ** 20);
  const directors = await cluster.directors(3);
  const client = cluster.client();
  await cluster.run(client.metadata.put('key', ''));
  const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading)!;
  const followers = directors.filter((director) => director !== leader);
  const links = (change: 'cut' | 'heal', node: object, peers: readonly object[]): void => {
    for (const peer of peers) cluster.network[change](cluster.endpoint(node).address, cluster.endpoint(peer).address);
  };
  return { cluster, client, directors, leader, followers, links };
}
