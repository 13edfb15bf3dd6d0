import { expect } from 'chai';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Director } from '../../../src/director/director.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

/** Three directors with disks, two workers, and a client that holds a lock. */
async function started(seed: string) {
  const cluster = new SimulatedCluster(seed, { lease: { ttlMs: 3_000 } }, SEGMENT_BYTES);
  const directors = await cluster.directors(3);
  const workers = ['w1', 'w2'].map((id) => cluster.worker(id));
  const client = cluster.client();
  await cluster.until(() => client.registry.workerCount() === 2);
  const lock = await cluster.run(client.metadata.lock('held', { ttlMs: 3_000 }));
  const changes: string[] = [];
  void (async () => {
    for await (const { type, worker } of client.registry.watch()) changes.push(`${type} ${worker.id}`);
  })();
  await cluster.clock.advance(100);
  changes.length = 0;
  return { cluster, directors, workers, client, lock, changes };
}

/** Writes until a write is rejected. Returns the number of keys and the error. */
async function fill(cluster: SimulatedCluster, client: ClusterClient, max: number) {
  for (let count = 0; count < max; count += 1) {
    const rejection = await rejectionOf(cluster, client.metadata.put(`bulk/${count}`, 'x'.repeat(2_000)));
    if (rejection !== 'none') return { count, rejection };
  }
  return { count: max, rejection: 'none' };
}

function rejectionOf(cluster: SimulatedCluster, promise: Promise<unknown>): Promise<string> {
  const reason = promise.then(
    () => 'none',
    (error: { readonly reason: string }) => error.reason,
  );
  return cluster.run(reason);
}

function leaderOf(directors: readonly Director[]): Director | undefined {
  return directors.find((director) => metadataOf(director).group.leadership.isLeading);
}

describe('full disks, in virtual time', () => {
  it('at the leader do not affect workers and clients, because another director takes over', async () => {
    const { cluster, directors, workers, client, lock, changes } = await started('leader');
    const full = leaderOf(directors) as Director;
    cluster.diskOf(full).capacityBytes = 0;
    expect(await fill(cluster, client, 200)).to.deep.equal({ count: 200, rejection: 'none' });
    expect(leaderOf(directors)).to.not.equal(full);
    expect(full.status().groups[0]?.isDiskFull).to.equal(true);
    await cluster.clock.advance(30_000);
    cluster.diskOf(full).capacityBytes = Number.POSITIVE_INFINITY;
    await cluster.clock.advance(30_000);
    expect(changes).to.deep.equal([]);
    expect(workers.map(({ registered }) => registered)).to.deep.equal([true, true]);
    expect(lock.isHeld).to.equal(true);
  });

  it('at all directors reject only writes: leases, locks and workers stay, and clients can delete', async () => {
    const { cluster, directors, workers, client, lock, changes } = await started('all');
    for (const director of directors) cluster.diskOf(director).capacityBytes = 0;
    const { rejection } = await fill(cluster, client, 200);
    expect(rejection).to.equal('DISK_FULL');
    await cluster.clock.advance(60_000);
    const late = cluster.client('late');
    expect(await rejectionOf(cluster, late.metadata.put('new', 'value'))).to.equal('DISK_FULL');
    expect(await rejectionOf(cluster, late.metadata.delete({ prefix: 'bulk/' }))).to.equal('none');
    cluster.worker('w3');
    await cluster.until(() => client.registry.workerCount() === 3);
    expect(changes).to.deep.equal(['added w3']);
    expect(workers.map(({ registered }) => registered)).to.deep.equal([true, true]);
    expect(lock.isHeld).to.equal(true);
    for (const director of directors) cluster.diskOf(director).capacityBytes = Number.POSITIVE_INFINITY;
    await cluster.clock.advance(30_000);
    expect(await rejectionOf(cluster, late.metadata.put('new', 'value'))).to.equal('none');
    expect(changes).to.deep.equal(['added w3']);
    expect(lock.isHeld).to.equal(true);
  });

  it('that have exhausted their reserve reject renewals, but nobody loses a lease as a result', async () => {
    const { cluster, directors, workers, client, changes } = await started('reserve');
    for (const director of directors) cluster.diskOf(director).capacityBytes = 0;
    expect((await fill(cluster, client, 200)).rejection).to.equal('DISK_FULL');
    for (let rejection = 'none'; rejection === 'none'; ) {
      rejection = await rejectionOf(cluster, client.metadata.delete(`${'none'.repeat(200)}`));
    }
    await cluster.clock.advance(60_000);
    const late = cluster.client('late');
    expect(await rejectionOf(cluster, late.metadata.put('new', 'value')), 'to a new client').to.equal('DISK_FULL');
    expect(leaderOf(directors)).to.not.equal(undefined);
    for (const director of directors) cluster.diskOf(director).capacityBytes = Number.POSITIVE_INFINITY;
    await cluster.clock.advance(30_000);
    expect(await rejectionOf(cluster, late.metadata.put('new', 'value'))).to.equal('none');
    expect(changes).to.deep.equal([]);
    expect(workers.map(({ registered }) => registered)).to.deep.equal([true, true]);
  });
});

const SEGMENT_BYTES = 128 * 1024;
