import { expect } from 'chai';
import type { ClusterClient } from '../../../src/client/cluster-client.js';
import type { Director } from '../../../src/director/director.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

const IMPORTED = 800;

describe('the priority of writes', () => {
  it('lets a lock during a low-priority import take at most twice as long as on an idle cluster', async () => {
    const { cluster, client } = await running('locks beside an import');
    const idleMs = await lockMs(cluster, client);
    const value = Buffer.alloc(1_000);
    let imported = 0;
    const writes = Array.from({ length: IMPORTED }, async (_, at) => {
      await client.metadata.put(`import/${at}`, value, { priority: 'low', timeoutMs: 600_000 });
      imported += 1;
    });
    await cluster.until(() => imported > IMPORTED / 50);
    for (let at = 0; at < 3; at += 1) expect(await lockMs(cluster, client)).to.be.at.most(2 * idleMs + 1);
    expect(imported, 'the import was still in progress').to.be.below(IMPORTED);
    await cluster.run(Promise.all(writes), 600_000);
  });
});

describe('batching options', () => {
  it('turn batching off at all running directors, and persist across a leader change', async () => {
    const { cluster, client, directors } = await running('tuning');
    const entriesOf = async (): Promise<number> => {
      const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading) as Director;
      const before = leader.metrics().find(({ name }) => name === 'raft_batches_total')?.samples[0]?.value ?? 0;
      await cluster.run(Promise.all(Array.from({ length: 200 }, (_, at) => client.metadata.put(`key ${at}`, 'x'))));
      return (leader.metrics().find(({ name }) => name === 'raft_batches_total')?.samples[0]?.value ?? 0) - before;
    };
    await cluster.run(client.metadata.put('session', ''));
    expect(await entriesOf()).to.be.below(5);
    await cluster.run(client.admin.tune({ 'raft.batch.enabled': false, 'raft.batch.timeThresholdMs': '3ms' }));
    expect(await cluster.run(client.admin.tuned())).to.deep.equal({
      'raft.batch.enabled': false,
      'raft.batch.timeThresholdMs': '3ms',
    });
    expect(await entriesOf()).to.equal(200);
    const follower = directors.find((director) => !metadataOf(director).group.leadership.isLeading) as Director;
    await cluster.run(client.admin.transferLeadership(follower.id));
    await cluster.until(() => metadataOf(follower).group.leadership.isLeading);
    expect(await entriesOf()).to.equal(200);
    await cluster.run(client.admin.tune({ 'raft.batch.enabled': null }));
    expect(await entriesOf()).to.be.below(5);
  });

  it('are rejected by name when they are immutable or have an invalid value', async () => {
    const { cluster, client } = await running('wrong options');
    const tuned = (changes: Record<string, number>) =>
      cluster.run(
        client.admin.tune(changes).then(
          () => 'changed',
          (error: Error) => error.message,
        ),
      );
    expect(await tuned({ 'raft.electionTimeoutMs': 5 })).to.include('raft.electionTimeoutMs cannot change at run time');
    expect(await tuned({ 'raft.batch.commandsMax': 0 })).to.include('option raft.batch.commandsMax is 0; allowed: 1..');
    expect(await cluster.run(client.admin.tuned())).to.deep.equal({});
  });
});

describe('a setting that an operator changes through a follower', () => {
  it('is listed there immediately, even while commit notifications wait for further writes', async () => {
    const { cluster, directors, client } = await running('tuning');
    const { admin } = client;
    const forwarded = () =>
      directors.reduce(
        (sum, director) =>
          sum + (director.metrics().find(({ name }) => name === 'raft_forwarded_total')?.samples[0]?.value ?? 0),
        0,
      );
    const before = forwarded();
    const changes = [
      [
        (n: number) => admin.tune({ 'raft.batch.commandsMax': n }),
        async () => (await admin.tuned())['raft.batch.commandsMax'],
      ],
      [
        (n: number) => admin.setAccess(`client:c${n}`, []),
        async () => (await admin.accessRules()).all.filter(({ who }) => who.startsWith('client:c')).length,
      ],
      [(n: number) => admin.setKeyLimit(`p${n}/`, { keysMax: 1 }), async () => (await admin.keyLimits()).length],
    ] as const;
    for (const [change, list] of changes) {
      for (let n = 1; n <= 40; n += 1) expect(await cluster.run(change(n).then(list)), String(change)).to.equal(n);
    }
    expect(forwarded() - before, 'commands that went through a follower').to.be.at.least(120);
  });
});

async function running(seed: string) {
  const cluster = new SimulatedCluster(seed, {}, 2 ** 24);
  const directors = await cluster.directors(3);
  const client = cluster.client('operator');
  await cluster.run(client.begin(10_000));
  return { cluster, directors, client };
}

/** The time to acquire and release a lock. */
async function lockMs(cluster: SimulatedCluster, client: ClusterClient): Promise<number> {
  const startMs = cluster.clock.nowMs();
  const lock = await cluster.run(client.metadata.lock('job'));
  await cluster.run(lock.release());
  return cluster.clock.nowMs() - startMs;
}
