import { expect } from 'chai';
import { type NodeId, Prng } from '../../../../src/base/index.js';
import { DiskStores } from '../../../support/disk-stores.js';
import { bytes, endOf, GroupCluster, type GroupNode } from '../../../support/group-cluster.js';
import type { ListMachine } from '../../../support/list-machine.js';
import type { GivenGroupOptions } from '../../../support/options.js';
import { starve } from './starve.js';

/** The defaults of a director. */
const RAFT = { electionTimeoutMs: 600, heartbeatIntervalMs: 150, diskStallMs: 3_000 };
const PATIENT = { timeoutMs: 60_000 };
const MIB = 1024 * 1024;
const HALF_MIB = Buffer.alloc(MIB / 2, 'a');
const MEM_FIRST = { persistence: 'memFirst', flush: { type: 'batch', threshold: 1_000, intervalMs: 60_000 } } as const;

/** The duration of a flush. `isChosen` is true for one follower. */
const DISKS: Record<string, (isChosen: boolean, random: Prng) => number> = {
  'all flushes take 700 ms': () => 700,
  'all flushes take 2.9 s': () => 2_900,
  'the flushes of one follower take 2.9 s': (isChosen) => (isChosen ? 2_900 : 1),
  'flushes take up to 2.9 s': (_isChosen, random) => random.float() * 2_900,
};

for (const [name, flushMs] of Object.entries(DISKS)) {
  describe(`raft/group: when ${name}`, () => {
    it('the followers replace a failed leader, and the new one stays under load', async () => {
      const { cluster, leader } = await onSlowDisks(flushMs);
      cluster.kill(leader);
      const { group } = await cluster.leader();
      const { term } = group.leadership;
      const ends: Promise<string>[] = [];
      for (let at = 0; at < 12; at += 1) {
        ends.push(endOf(group.propose(bytes('a'), PATIENT)));
        await cluster.clock.advance(1_000);
      }
      expect((await cluster.run(Promise.all(ends))).at(-1)).to.equal('12');
      expect(group.leadership).to.include({ term, isLeading: true });
    });

    it('leadership is transferred in one term, with a write in flight', async () => {
      const { cluster, leader, chosen } = await onSlowDisks(flushMs);
      const { term } = leader.group.leadership;
      const end = endOf(leader.group.propose(bytes('a'), PATIENT));
      await cluster.clock.advance(10);
      await cluster.run(leader.group.transferLeadership(chosen.node, PATIENT.timeoutMs));
      expect(chosen.group.status()).to.include({ role: 'leader', term: term + 1 });
      expect(await cluster.run(end)).to.equal('1');
    });
  });
}

describe('raft/group: a slow disk', () => {
  it('does not count as stalled while a write waits behind the seal of an idle log', async () => {
    const { cluster, leader } = await onSlowDisks(() => 2_900);
    await cluster.run(leader.group.propose(bytes('a'), PATIENT));
    await cluster.clock.advance(1_100);
    await cluster.run(leader.group.propose(bytes('b'), PATIENT));
    expect(leader.group.counters.stepDowns).to.equal(0);
  });

  for (const what of ['entries', 'vote']) {
    it(`that hangs while the target of a transfer writes its ${what} ends the transfer`, async () => {
      const { cluster, stores, leader, chosen } = await onSlowDisks(() => 1);
      stores.diskOf(chosen.node).isStalled = true;
      if (what === 'entries') await cluster.run(leader.group.propose(bytes('a')));
      const startMs = cluster.clock.nowMs();
      const transfer = leader.group.transferLeadership(chosen.node, PATIENT.timeoutMs);
      expect(await cluster.run(transfer.catch(String))).to.include('did not take over');
      await cluster.run(leader.group.propose(bytes('b')));
      expect(cluster.clock.nowMs() - startMs).to.be.below(RAFT.diskStallMs + RAFT.electionTimeoutMs + 50);
    });
  }

  it('that hangs on the target of a transfer blocks writes only until the last caller times out', async () => {
    const { cluster, stores, leader, chosen } = await onSlowDisks(() => 1);
    stores.diskOf(chosen.node).isStalled = true;
    await cluster.run(leader.group.propose(bytes('a')));
    const startMs = cluster.clock.nowMs();
    const transfers = [500, 1_000].map((ms) => leader.group.transferLeadership(chosen.node, ms).catch(String));
    await cluster.run(leader.group.propose(bytes('b')));
    expect(cluster.clock.nowMs() - startMs).to.be.within(1_000, 1_200);
    for (const end of await Promise.all(transfers)) expect(end).to.include('timed out');
  });
});

describe('raft/group: writes that fill a segment before the next one is allocated', () => {
  it('wait only a few flushes when all disks are slow, and the leader stays', async () => {
    const { cluster, stores, leader } = await beforeRoll();
    stores.latencyMs = () => 700;
    expect(await timeRoll(cluster, leader)).to.be.below(12 * 700);
    expect(leader.group.counters.stepDowns).to.equal(0);
  });

  it('make a leader step down when the allocation takes longer than diskStallMs', async () => {
    const { cluster, stores, leader } = await beforeRoll();
    stores.latencyMs = (node) => (node === leader.node ? 1_400 : 1);
    await timeRoll(cluster, leader);
    expect(leader.group.counters.stepDowns).to.equal(1);
  });
});

/** A group that has just begun a segment of 4 MiB, so that the next one has 8 MiB. */
async function beforeRoll() {
  const stores = new DiskStores();
  stores.segmentBytes = 8 * MIB;
  const cluster = await GroupCluster.start({ stores: stores.stores, options: { raft: RAFT } });
  const leader = await cluster.leader();
  for (let count = 0; count < 8; count += 1) await cluster.run(leader.group.propose(HALF_MIB));
  await cluster.clock.advance(2_000);
  return { cluster, stores, leader };
}

/** The time for 4 MiB of writes, in milliseconds. */
async function timeRoll(cluster: GroupCluster, { group }: GroupNode<ListMachine>): Promise<number> {
  const startMs = cluster.clock.nowMs();
  await cluster.run(Promise.all(Array.from({ length: 8 }, () => endOf(group.propose(HALF_MIB, PATIENT)))));
  return cluster.clock.nowMs() - startMs;
}

describe('raft/group: with memFirst, a write survives a crash of the leader when the only other copy', () => {
  for (const restartMs of [0, 1_300, 2_500]) {
    it(`is on a member with a slow disk, and the leader restarts after ${restartMs} ms`, async () => {
      const group = await onSlowDisks((isChosen) => (isChosen ? 2_900 : 1), MEM_FIRST);
      await crashAfterWrite(group);
      await expectWriteAfterRestart(group, restartMs);
    });
  }

  it('is on a starved member that is not notified of the crash', async () => {
    const group = await onSlowDisks(() => 1, MEM_FIRST);
    await starve(group.cluster, group.chosen);
    await crashAfterWrite(group);
    await expectWriteAfterRestart(group, 300);
  });

  for (const restartMs of [4_500, 5_500, 6_500]) {
    it(`is on a starved member that has no quorum until the leader restarts after ${restartMs} ms`, async () => {
      const group = await onSlowDisks(() => 1, MEM_FIRST);
      await starve(group.cluster, group.chosen);
      await crashAfterWrite(group);
      group.cluster.network.isolate(group.behind.node);
      await expectWriteAfterRestart(group, restartMs);
    });
  }
});

type Group = Awaited<ReturnType<typeof onSlowDisks>>;

/** The leader acknowledges a write that only the chosen follower has received, and crashes before it flushes. */
async function crashAfterWrite({ cluster, stores, leader, behind }: Group): Promise<void> {
  cluster.network.drops = ({ type }, _from, to) => type === 'appendRequest' && to === behind.node;
  await cluster.run(leader.group.propose(bytes('acknowledged')));
  stores.diskOf(leader.node).crash();
  cluster.kill(leader);
  cluster.network.drops = () => false;
}

async function expectWriteAfterRestart({ cluster, leader }: Group, restartMs: number): Promise<void> {
  await cluster.clock.advance(restartMs);
  await cluster.restart(leader);
  expect((await cluster.leader()).machine.items).to.deep.equal(['acknowledged']);
}

async function onSlowDisks(flushMs: (isChosen: boolean, random: Prng) => number, options: GivenGroupOptions = {}) {
  const stores = new DiskStores();
  const cluster = await GroupCluster.start({ stores: stores.stores, options: { raft: RAFT, ...options } });
  const leader = await cluster.leader();
  await cluster.clock.advance(2_000);
  const chosen = cluster.others(leader)[0]!;
  const behind = cluster.others(leader)[1]!;
  const random = new Prng('flushes');
  stores.latencyMs = (node: NodeId) => flushMs(node === chosen.node, random);
  return { cluster, stores, leader, chosen, behind };
}
