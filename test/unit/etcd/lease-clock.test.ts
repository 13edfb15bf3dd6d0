import { expect } from 'chai';
import { LeaseClock } from '../../../src/etcd/lease/lease-clock.js';
import { MetadataCluster } from '../../support/metadata-cluster.js';

describe('etcd: the time by which leases expire', () => {
  it('advances at the leader and at a follower while nothing is written, with one log entry for many queries', async () => {
    const cluster = new MetadataCluster();
    const [leader, follower] = [cluster.leader.store, cluster.follower.store];
    await cluster.run(leader.execute({ type: 'grantLease', ttlMs: 60_000, nowMs: 0 }));
    const grantedMs = leader.machine.clockMs;
    const clockAt = (store: typeof leader): LeaseClock => new LeaseClock({ host: { store, clock: cluster.clock } });
    const [atLeader, atFollower] = [clockAt(leader), clockAt(follower)];
    await cluster.clock.advance(19_000);
    const { appliedIndex } = leader.group;
    const times = await cluster.run(Promise.all([atLeader, atFollower, atFollower].map((clock) => clock.nowMs())));
    for (const timeMs of times) expect(timeMs - grantedMs).to.be.closeTo(19_000, 50);
    await cluster.clock.advance(500);
    expect((await cluster.run(atFollower.nowMs())) - grantedMs).to.be.closeTo(19_500, 50);
    expect(leader.group.appliedIndex).to.equal(appliedIndex + 1);
    // After a suspend, the follower's sample is outdated.
    const wokeMs = cluster.clock.wallMs() + 5_000;
    cluster.clock.wallMs = () => wokeMs;
    await cluster.run(atFollower.nowMs());
    expect(leader.group.appliedIndex).to.equal(appliedIndex + 2);
    await cluster.close();
  });
});
