import { expect } from 'chai';
import { Prng, silentLogger } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Director } from '../../../src/director/director.js';
import { reconcileStoredLog, restoreLog } from '../../../src/raft/core/log/restore.js';
import type { RaftGroup } from '../../../src/raft/group/raft-group.js';
import { DiskLogStore, DiskSnapshotStore } from '../../../src/storage/disk/index.js';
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

  for (const others of ['full', 'not full']) {
    it(`at a follower that has no space to log a deletion are freed by it, when the others are ${others}`, async () => {
      const { cluster, directors, client } = await started(others);
      const [first, second] = directors.filter((director) => director !== leaderOf(directors)) as [Director, Director];
      const areFull = () => directors.map((director) => director.status().groups[0]?.isDiskFull);
      if (others !== 'not full') for (const each of directors) cluster.diskOf(each).capacityBytes = 6.5 * SEGMENT_BYTES;
      cluster.diskOf(first).capacityBytes = 4.5 * SEGMENT_BYTES;
      expect((await fill(cluster, client, 400)).rejection).to.equal(others === 'not full' ? 'none' : 'DISK_FULL');
      const { revision } = await cluster.run(client.metadata.delete({ prefix: 'bulk/' }));
      await cluster.run(client.metadata.compact(revision));
      expect(areFull()[directors.indexOf(first)]).to.equal(true);
      await cluster.until(() => !areFull().includes(true));
      // Every quorum needs it now.
      cluster.kill(second);
      expect(await fill(cluster, client, 5)).to.deep.equal({ count: 5, rejection: 'none' });
    });
  }

  it('at a follower are freed of its own old snapshot too', async () => {
    const { cluster, directors, client } = await started('old snapshot');
    const full = directors.find((director) => director !== leaderOf(directors)) as Director;
    const disk = cluster.diskOf(full);
    await fill(cluster, client, 140);
    // The log is kept since the older of two snapshots.
    for (let count = 0; count < 2; count += 1) {
      await cluster.run((metadataOf(full).group as RaftGroup).snapshotNow());
      await cluster.clock.advance(1_000);
    }
    const [older] = await cluster.run(disk.directory('0/snapshots').list());
    await cluster.run(disk.directory('0/snapshots').remove(older!));
    for (const name of await cluster.run(disk.directory('0/log').list()))
      if (name.startsWith('recycled')) await cluster.run(disk.directory('0/log').remove(name));
    disk.capacityBytes = disk.usedBytes + SEGMENT_BYTES / 2;
    await fill(cluster, client, 100);
    const { revision } = await cluster.run(client.metadata.delete({ prefix: 'bulk/' }));
    await cluster.run(client.metadata.compact(revision));
    expect(full.status().groups[0]?.isDiskFull).to.equal(true);
    await cluster.until(() => full.status().groups[0]?.isDiskFull === false);
  });

  it('at a follower lose no entry and no term in a power failure before it has logged the snapshot', async () => {
    const { cluster, directors, client } = await started('power');
    const full = directors.find((director) => director !== leaderOf(directors)) as Director;
    const disk = cluster.diskOf(full);
    disk.capacityBytes = 3.5 * SEGMENT_BYTES;
    await fill(cluster, client, 250);
    const { revision } = await cluster.run(client.metadata.delete({ prefix: 'bulk/' }));
    await cluster.run(client.metadata.compact(revision));
    const { term, appliedIndex } = full.status().groups[0]!;
    const { compact } = DiskLogStore.prototype;
    DiskLogStore.prototype.compact = async function (index) {
      await compact.call(this, index);
      if (index !== appliedIndex) return;
      cluster.process(full).kill();
      cluster.kill(full);
      disk.crash();
    };
    await cluster.until(() => disk.life > 0).finally(() => Object.assign(DiskLogStore.prototype, { compact }));

    const parts = { group: 0, clock: cluster.clock, random: new Prng('power'), logger: silentLogger };
    const store = new DiskLogStore({ files: disk.directory('0/log'), segmentBytes: SEGMENT_BYTES, ...parts });
    const stored = await cluster.run(store.open());
    const snapshot = await cluster.run(
      new DiskSnapshotStore({ files: disk.directory('0/snapshots'), ...parts }).latest(),
    );
    expect(stored.base, 'the deleted entries').to.be.within(50, appliedIndex);
    const { log, hardState } = restoreLog(reconcileStoredLog(stored, snapshot?.meta));
    expect(log.lastIndex).to.be.above(appliedIndex);
    expect([stored.hardState?.term, hardState.term]).to.deep.equal([term, term]);
  });

  it('at a follower cost the leader few snapshots while nothing frees them', async () => {
    const { cluster, directors, client } = await started('backoff');
    const leader = leaderOf(directors) as Director;
    cluster.diskOf(directors.find((director) => director !== leader) as Director).capacityBytes = 0;
    await fill(cluster, client, 200);
    await cluster.clock.advance(120_000);
    const taken = leader.metrics().find(({ name }) => name === 'raft_snapshots_taken_total');
    expect(taken?.samples[0]?.value).to.be.within(1, 5);
  });

  it('that have exhausted their reserve reject renewals, but nobody loses a lease as a result', async () => {
    const { cluster, directors, workers, client, changes } = await started('reserve');
    for (const director of directors) cluster.diskOf(director).capacityBytes = 0;
    expect((await fill(cluster, client, 200)).rejection).to.equal('DISK_FULL');
    for (let rejection = 'none'; rejection === 'none';) {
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
