import { expect } from 'chai';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { bytes, GroupCluster, type GroupNode, reasonOf } from '../../../support/group-cluster.js';
import type { ListMachine } from '../../../support/list-machine.js';

describe('raft/group: read barriers', () => {
  it('a member without a leader asks once per election timeout, and immediately when it has one', async () => {
    const raft = { electionTimeoutMs: 600, heartbeatIntervalMs: 150 };
    const cluster = await GroupCluster.start({ options: { raft } });
    const member = cluster.others(await cluster.leader())[0]!;
    cluster.network.isolate(member.node);
    await cluster.clock.advance(2_000);
    const catchUp = member.group.trackCatchUp();
    await cluster.clock.advance(5_450);
    expect(member.group.counters.readBatches).to.be.at.most(10);
    cluster.network.heal();
    await cluster.clock.advance(raft.heartbeatIntervalMs + 50);
    expect(catchUp.isDone).to.equal(true);
  });

  it('a linearizable read at any member sees what was acknowledged before it', async () => {
    const cluster = await GroupCluster.start();
    const leader = await cluster.leader();
    await cluster.run(leader.group.propose(bytes('a')));
    for (const { group, machine } of cluster.nodes) {
      await cluster.run(group.readBarrier('linearizable'));
      expect(machine.items).to.deep.equal(['a']);
    }
  });

  it('a read ends when every confirmation takes longer than an election timeout', async () => {
    const cluster = await GroupCluster.start({
      options: { raft: { electionTimeoutMs: 600, heartbeatIntervalMs: 50 } },
    });
    const leader = await cluster.leader();
    const { group } = cluster.others(leader)[0]!;
    cluster.network.latencyMs = 200; // A follower's read needs four messages in a row.
    await cluster.run(group.readBarrier('linearizable'));
    await cluster.clock.advance(2_000); // The second answer arrives.
    expect(group.status().pendingReads).to.equal(0);
  });

  it('an eventual read waits for nothing', async () => {
    const cluster = await GroupCluster.start();
    const leader = await cluster.leader();
    const messages = cluster.network.sent.length;
    await leader.group.readBarrier('eventual');
    expect(cluster.network.sent.length).to.equal(messages);
    expect(leader.group.counters.reads).to.equal(0);
  });

  it('a lease read at a leader with a lease sends nothing', async () => {
    const cluster = await GroupCluster.start();
    const leader = await cluster.leader();
    await cluster.clock.advance(200);
    const messages = cluster.network.sent.length;
    const startMs = cluster.clock.nowMs();
    await cluster.run(leader.group.readBarrier('lease'));
    expect(cluster.network.sent.length).to.equal(messages);
    expect(cluster.clock.nowMs()).to.equal(startMs);
  });

  it('reads of one event-loop iteration share a confirmation, and those that arrive during it share the next', async () => {
    const { cluster, leader } = await idleCluster({ read: { timeThresholdMs: 1_000, sizeThreshold: 1_000 } });
    const reads = Array.from({ length: 50 }, () => leader.group.readBarrier('linearizable'));
    await cluster.clock.advance(0.5);
    for (let at = 0; at < 20; at += 1) reads.push(leader.group.readBarrier('linearizable'));
    await cluster.run(Promise.all(reads));
    expect(leader.group.counters.reads).to.equal(70);
    expect(leader.group.counters).to.include({ readBatches: 2, readBatchesAtOnce: 2 });
    expect(leader.group.status().pendingReads).to.equal(0);
  });

  it('a read that arrives during a confirmation ends within two rounds, whatever `timeThresholdMs` is', async () => {
    for (const timeThresholdMs of [0, 1, 3, 10, 51, 200, 1_000]) {
      const { cluster, leader } = await idleCluster({ read: { timeThresholdMs, sizeThreshold: 1_000 } });
      for (const { node, group } of cluster.nodes) {
        const roundMs = node === leader.node ? 2 : 4; // a follower has to ask the leader first
        const first = group.readBarrier('linearizable');
        await cluster.clock.advance(0.5);
        const startMs = cluster.clock.nowMs();
        await cluster.run(Promise.all([first, group.readBarrier('linearizable')]));
        const tookMs = cluster.clock.nowMs() - startMs;
        expect(tookMs, `${node}, timeThresholdMs ${timeThresholdMs}`).to.be.at.most(2 * roundMs);
      }
    }
  });

  it('a read without a leader is retried after each election timeout, not after `timeThresholdMs`', async () => {
    const raft = { electionTimeoutMs: 300, heartbeatIntervalMs: 50 };
    const { cluster, leader } = await idleCluster({ raft, read: { timeThresholdMs: 1_000 } });
    cluster.network.isolate(leader.node);
    await cluster.clock.advance(1_000);
    const read = reasonOf(leader.group.readBarrier('linearizable', { timeoutMs: 750 }));
    expect(await cluster.run(read)).to.equal('NO_LEADER');
    expect(leader.group.counters.readBatches).to.equal(3);
  });

  it('a read that the leader confirmed reports that when this member does not apply the log in time', async () => {
    const { cluster, leader } = await idleCluster();
    const [follower] = cluster.others(leader);
    if (follower === undefined) throw new Error('expected a follower');
    cluster.network.drops = (message, _from, to) => to === follower.node && message.type === 'appendRequest';
    await cluster.run(leader.group.propose(bytes('a')));
    const read = follower.group.readBarrier('linearizable', { timeoutMs: 100 }).catch((error: Error) => error.message);
    expect(await cluster.run(read)).to.match(/^the leader confirmed the read, but .* up to entry \d+ in time$/);
  });

  it('a read on an idle group takes one round trip', async () => {
    const { cluster, leader } = await idleCluster({ read: { timeThresholdMs: 1_000 } });
    const startMs = cluster.clock.nowMs();
    await cluster.run(leader.group.readBarrier('linearizable'));
    expect(cluster.clock.nowMs() - startMs).to.equal(2);
  });

  it('many reads, or one that has waited long, request a confirmation alongside the one in flight', async () => {
    const { cluster, leader } = await idleCluster({ read: { sizeThreshold: 3, timeThresholdMs: 5 } });
    cluster.network.latencyMs = 20;
    const reads = [leader.group.readBarrier('linearizable')];
    await cluster.clock.advance(1);
    for (let at = 0; at < 3; at += 1) reads.push(leader.group.readBarrier('linearizable'));
    await cluster.clock.advance(1);
    expect(leader.group.counters.readBatches).to.equal(2);
    reads.push(leader.group.readBarrier('linearizable'));
    await cluster.clock.advance(4);
    expect(leader.group.counters.readBatches).to.equal(2);
    await cluster.clock.advance(2);
    expect(leader.group.counters.readBatches).to.equal(3);
    expect(leader.group.counters).to.include({ readBatchesAtOnce: 1, readBatchesFull: 1, readBatchesLate: 1 });
    await cluster.run(Promise.all(reads));
  });

  it('a read at a follower waits until its state machine has applied what the leader had committed', async () => {
    const { cluster, leader } = await idleCluster();
    const [follower] = cluster.others(leader);
    if (follower === undefined) throw new Error('expected a follower');
    cluster.network.drops = (message, _from, to) => to === follower.node && message.type === 'appendRequest';
    await cluster.run(leader.group.propose(bytes('a')));
    let isDone = false;
    const read = follower.group.readBarrier('linearizable').then(() => {
      isDone = true;
    });
    await cluster.clock.advance(100);
    expect(isDone).to.equal(false);
    expect(follower.machine.items).to.deep.equal([]);
    cluster.network.drops = () => false;
    await cluster.run(read);
    expect(follower.machine.items).to.deep.equal(['a']);
  });

  it('a read whose messages are lost is retried', async () => {
    const { cluster, leader } = await idleCluster();
    const [follower] = cluster.others(leader);
    cluster.network.drops = (message) => message.type === 'readIndexReply';
    const read = follower?.group.readBarrier('linearizable');
    await cluster.clock.advance(100);
    cluster.network.drops = () => false;
    await cluster.run(read as Promise<void>);
    expect(follower?.group.counters.readBatches).to.equal(2);
  });

  it('a read during an election is answered by the new leader', async () => {
    const cluster = await GroupCluster.start();
    const leader = await cluster.leader();
    await cluster.run(leader.group.propose(bytes('a')));
    const [follower] = cluster.others(leader);
    cluster.kill(leader);
    await cluster.run(follower?.group.readBarrier('linearizable') as Promise<void>);
    expect(follower?.machine.items).to.deep.equal(['a']);
  });

  it('a deposed leader answers no read; it is rejected with NO_LEADER on timeout', async () => {
    for (const consistency of ['linearizable', 'lease'] as const) {
      const cluster = await GroupCluster.start({ options: { raft: { electionTimeoutMs: 300 } } });
      const leader = await cluster.leader();
      cluster.network.isolate(leader.node);
      // Until its lease is over.
      await cluster.clock.advance(320);
      const startMs = cluster.clock.nowMs();
      const read = leader.group.readBarrier(consistency, { timeoutMs: 900 });
      expect(await cluster.run(reasonOf(read))).to.equal('NO_LEADER');
      expect(cluster.clock.nowMs() - startMs).to.be.within(899.9, 1_000);
      expect(leader.group.status().pendingReads).to.equal(0);
    }
  });

  for (const at of ['the leader', 'a follower']) {
    it(`a lease read at ${at} needs a round of heartbeats for an election timeout after a suspend`, async () => {
      const cluster = await GroupCluster.start({ options: { raft: { electionTimeoutMs: 300 } } });
      const leader = await cluster.leader();
      const { group } = at === 'the leader' ? leader : cluster.others(leader)[0]!;
      const { clock } = cluster;
      const readMs = async (): Promise<number> => {
        const startMs = clock.nowMs();
        await cluster.run(group.readBarrier('lease'));
        return clock.nowMs() - startMs;
      };
      await clock.advance(200);
      const withLeaseMs = await readMs();
      const reading = readMs();
      // A follower's request is on its way, so that only the leader can notice the suspend.
      if (group !== leader.group) await clock.advance(0.5);
      clock.wallMs = () => SimulatedClock.prototype.wallMs.call(clock) + 60_000;
      expect(await reading).to.be.above(withLeaseMs);
      await clock.advance(250);
      expect(await readMs()).to.be.above(withLeaseMs);
      await clock.advance(50);
      expect(await readMs()).to.equal(withLeaseMs);
    });
  }

  it('reads above the queue limit are rejected with OVERLOADED', async () => {
    const { cluster, leader } = await idleCluster({ readsMax: 2 });
    const read = () => reasonOf(leader.group.readBarrier('linearizable'));
    expect(await cluster.run(Promise.all([read(), read(), read()]))).to.deep.equal([
      'it resolved',
      'it resolved',
      'OVERLOADED',
    ]);
    expect(await cluster.run(read())).to.equal('it resolved');
  });

  it('pending reads are notified when the group is closed', async () => {
    const { cluster, leader } = await idleCluster();
    for (const other of cluster.others(leader)) cluster.network.isolate(other.node);
    const read = reasonOf(leader.group.readBarrier('linearizable'));
    await cluster.clock.advance(1);
    await cluster.run(leader.group.close());
    expect(await read).to.equal('CLOSED');
  });
});

async function idleCluster(options = {}): Promise<{ cluster: GroupCluster; leader: GroupNode<ListMachine> }> {
  const cluster = await GroupCluster.start({ options });
  return { cluster, leader: await cluster.leader() };
}
