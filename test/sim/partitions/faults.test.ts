import { expect } from 'chai';
import { Metadata } from '../../../src/metadata/index.js';
import type { Attachments } from '../../../src/worker/attachments.js';
import { readiness } from '../../../src/worker/index.js';
import { rejects } from '../../support/rejects.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { replace } from '../mutation.js';
import { PartitionCluster, steadily } from './partition-cluster.js';

const never = () => new Promise(() => undefined);

describe('partitions under faults', () => {
  it('answer again within the lease plus 1 s after a crash, with higher tokens', async () => {
    const sim = await PartitionCluster.start('crash');
    const [first] = await sim.add('w1', 'w2', 'w3');
    const [partition = 0] = sim.partitionsOf('w1');
    const before = await sim.run(sim.at(partition).where(0));
    sim.crash(first!);
    await sim.pass(6_000);
    const results = await sim.run(sim.rooms.all(sim.caller).where(0, { timeoutMs: 200 }));
    expect(results.filter(({ ok }) => !ok)).to.deep.equal([]);
    expect((await sim.run(sim.at(partition).where(0))).token).to.be.above(before.token);
  });

  it('abort their signal and fail their running calls before another worker opens them', async () => {
    const sim = await PartitionCluster.start('cut-off', 2);
    const [first] = await sim.add('w1', 'w2');
    const [partition = 0] = sim.partitionsOf('w1');
    const since = sim.events.length;
    const call = errorOf(sim.at(partition).where(5_000));
    sim.isolate(first!, sim.nodes);
    expect(await sim.run(call)).to.include({ reason: 'PARTITION_LOST', maybeExecuted: true });
    expect(sim.opensSince(since)).to.deep.equal([]);
    await sim.pass(4_000);
    expect(sim.events.slice(since).find(({ type }) => type === 'closing')).to.include({ isAborted: true });
    expect(sim.strayCalls).to.deep.equal([]);
  });

  it("send no handler's error from a worker that was paused for longer than its lease", async () => {
    const sim = await PartitionCluster.start('paused', 2);
    const [first] = await sim.add('w1', 'w2');
    const [partition = 0] = sim.partitionsOf('w1');
    await sim.run(sim.at(partition).where(0));
    const call = errorOf(sim.at(partition).missing(4_850));
    await sim.pass(50);
    sim.pause(first!);
    await sim.pass(4_900);
    sim.resume(first!);
    expect(await sim.run(call)).to.include({ reason: 'PARTITION_LOST' });
  });

  it('fail the start of a worker with another count, however late the directors answer', async () => {
    const sim = await PartitionCluster.start('late count');
    await sim.add('w1');
    sim.pause(sim.nodes[0]!);
    const { attachments } = sim.roomWorker('other', { count: 16 }) as unknown as { attachments: Attachments };
    const start = rejects(attachments.ready(), /12 partitions in the cluster, but 16/);
    await sim.pass(3_000);
    sim.resume(sim.nodes[0]!);
    await sim.run(start);
  });

  it('stay open if their worker has missed a compaction', async () => {
    const sim = await PartitionCluster.start('compaction', 2);
    const worker = sim.roomWorker('w1', { leaseMs: 120_000 });
    await sim.settle('w1');
    const since = sim.events.length;
    const { metadata } = sim.nodes[0]!;
    const heal = sim.isolate(worker, sim.nodes);
    await sim.pass(40_000);
    await sim.run(metadata.put('other', '1'));
    await sim.run(metadata.compact((await sim.run(metadata.put('other', '2'))).revision));
    heal();
    await sim.pass(30_000);
    expect(sim.events.slice(since)).to.deep.equal([]);
    await sim.add('w2');
    expect(sim.counts()).to.deep.equal({ w1: 1, w2: 1 });
  });

  it('close on a worker before they open there again after an outage of the directors', async () => {
    const sim = await PartitionCluster.start('outage', 2);
    const worker = sim.roomWorker('w1', { onClose: () => sim.sleep(10_000) });
    await sim.settle('w1');
    const heal = sim.isolate(worker, sim.nodes);
    await sim.pass(6_000);
    heal();
    await sim.settle('w1');
    const types = sim.events.filter(({ partition }) => partition === 0).map(({ type }) => type);
    expect(types).to.deep.equal(['opening', 'opened', 'closing', 'closed', 'opening', 'opened']);
  });

  for (const [fault, onOpen] of Object.entries({
    throws: () => Promise.reject(new Error('disk full')),
    hangs: never,
  })) {
    it(`are opened elsewhere if a worker's open ${fault}, and are seldom offered to it again`, async () => {
      const sim = await PartitionCluster.start(fault);
      await sim.add('w1', 'w2');
      const stop = steadily(sim, 12, (lane) => sim.at(lane).where(0), 500);
      const bad = sim.roomWorker('bad', { onOpen, hookTimeoutMs: 2_000 });
      await sim.pass(400);
      expect(sim.opensSince(0).filter(({ worker }) => worker === 'bad')).to.have.length(1);
      expect(bad.notReady()).to.equal('the worker has not opened a partition of rooms yet');
      await sim.pass(120_000);
      const { failures, longestMs } = await stop();
      expect(failures).to.deep.equal([]);
      expect(longestMs).to.be.below(3_000);
      const attempts = sim.opensSince(0).filter(({ worker }) => worker === 'bad');
      expect(attempts.length).to.be.within(3, 15);
    });

    it(`are balanced although one partition's open ${fault} everywhere, which is retried with a backoff`, async () => {
      const sim = await PartitionCluster.start(`poison ${fault}`, 13);
      let isBroken = true;
      const options = {
        onOpen: ({ number }: { number: number }) => (isBroken && number === 5 ? onOpen() : undefined),
        hookTimeoutMs: 2_000,
      };
      for (const id of ['w1', 'w2']) sim.roomWorker(id, options);
      await sim.pass(60_000);
      sim.roomWorker('w3', options);
      await sim.pass(10_000);
      expect(sim.counts()).to.deep.equal({ w1: 4, w2: 4, w3: 4 });
      const since = sim.events.length;
      await sim.pass(120_000);
      expect(sim.opensSince(since).map(({ partition }) => partition)).to.satisfy(
        (numbers: number[]) => numbers.length > 5 && numbers.length < 30 && numbers.every((number) => number === 5),
      );
      const results = await sim.run(sim.rooms.all(sim.caller).where(0, { timeoutMs: 300 }));
      const failed = results.filter((result) => !result.ok);
      expect(failed.map(({ partition }) => partition)).to.deep.equal([5]);
      expect(failed[0]?.error.message).to.include('partition 5 of rooms').and.not.include('disk full');
      isBroken = false;
      await sim.settle();
    });
  }

  it('get slots while many calls wait for another one that is being opened', async () => {
    const sim = await PartitionCluster.start('waiting calls', 2, { latencyMs: 0.5 });
    sim.roomWorker('w1', { onOpen: ({ number }) => sim.sleep(number === 0 ? 3_000 : 0) });
    await sim.until(() => sim.open().has(1));
    const waiting = Promise.all(Array.from({ length: 400 }, () => sim.at(0).limited(0)));
    await sim.pass(1_000);
    const stop = steadily(sim, 2, () => sim.at(1).limited(10));
    await sim.pass(1_000);
    const { failures, longestMs } = await stop();
    expect(failures).to.deep.equal([]);
    expect(longestMs).to.be.below(200);
    expect(await sim.run(waiting)).to.have.length(400);
  });

  it('are tried again after a backoff whose timer has fired early', async () => {
    const sim = await PartitionCluster.start('early timer', 1);
    const worker = sim.roomWorker('w1', { onOpen: () => sim.events.length === 1 && Promise.reject(new Error('no')) });
    await sim.until(() => sim.events.length === 1);
    await sim.pass(1);
    // The pending timers keep their time.
    sim.process(worker).setClockRate(0.98);
    await sim.pass(5_000);
    expect(sim.counts()).to.deep.equal({ w1: 1 });
  });

  it('are tried again although an attempt with an unknown outcome has already deleted the note of the failure', async () => {
    const sim = await PartitionCluster.start('deleted note', 1);
    const { txn } = Metadata.prototype;
    const restore = replace(
      Metadata.prototype,
      'txn',
      async function (this: Metadata, transaction: Parameters<typeof txn>[0]) {
        if (
          transaction.do?.some((operation) => 'delete' in operation && String(operation.delete).includes('/states/'))
        ) {
          await txn.call(this, transaction);
          await sim.operator.metadata.put('unrelated', 'write');
        }
        return await txn.call(this, transaction);
      },
    );
    sim.roomWorker('w1', { onOpen: () => sim.events.length === 1 && Promise.reject(new Error('no')) });
    await sim.pass(5_000).finally(restore);
    expect(sim.counts()).to.deep.equal({ w1: 1 });
  });

  it('ignore a key that names no partition', async () => {
    const sim = await PartitionCluster.start('stray key', 2);
    await sim.add('w1');
    for (const name of ['states/-1/5', 'states/0.5/5', 'shards/']) {
      await sim.run(sim.operator.metadata.put(`flotilla/partitions/rooms/owners/${name}`, { json: { format: 1 } }));
    }
    await sim.pass(1_000);
    expect(sim.events.filter(({ type }) => type === 'closing')).to.deep.equal([]);
  });

  it('close the result of an open that has come too late', async () => {
    const sim = await PartitionCluster.start('late', 1);
    sim.roomWorker('w1', { onOpen: () => (sim.events.length === 1 ? sim.sleep(3_000) : 0), hookTimeoutMs: 1_000 });
    await sim.pass(5_000);
    const [late, current] = sim.opensSince(0).map(({ token }) => token);
    expect(sim.events.filter(({ type }) => type === 'closed').map(({ token }) => token)).to.deep.equal([late]);
    expect(await sim.run(sim.at(0).where(0))).to.include({ token: current });
  });

  for (const [fault, onClose] of Object.entries({ throws: () => Promise.reject(new Error('no')), hangs: never })) {
    it(`move although close ${fault}`, async () => {
      const sim = await PartitionCluster.start(`close ${fault}`);
      sim.roomWorker('w1', { onClose, hookTimeoutMs: 2_000 });
      await sim.settle('w1');
      await sim.add('w2');
      expect(sim.counts()).to.deep.equal({ w1: 6, w2: 6 });
    });
  }

  it('leave an unready worker, unless all are unready', async () => {
    const sim = await PartitionCluster.start('unready');
    const healthy = new Set(['w1', 'w2']);
    for (const id of healthy) {
      sim.roomWorker(id, { others: [readiness('disk', { check: () => healthy.has(id), intervalMs: 100 })] });
    }
    await sim.settle('w1', 'w2');
    const stop = steadily(sim, 12, (lane) => sim.at(lane).where(0), 100);
    for (const id of ['w1', 'w2']) {
      healthy.delete(id);
      await sim.pass(5_000);
      expect(sim.counts()).to.deep.equal({ w2: 12 });
    }
    healthy.add('w1').add('w2');
    await sim.settle('w1', 'w2');
    expect((await stop()).failures).to.deep.equal([]);
  });

  it('are not taken by a worker with another count, also after all others have stopped', async () => {
    const sim = await PartitionCluster.start('count');
    const [first] = await sim.add('w1');
    const since = sim.events.length;
    sim.roomWorker('other', { count: 16 });
    await sim.pass(3_000);
    for (const index of [1, 2, 3, 4]) {
      const results = await sim.run(sim.rooms.all(sim.client(`c${index}`)).where(0, { waitForReady: true }));
      expect(results.filter(({ ok }) => !ok)).to.deep.equal([]);
    }
    await sim.run(first!.drain());
    await sim.pass(10_000);
    expect(sim.opensSince(since)).to.deep.equal([]);

    await sim.run(sim.operator.metadata.delete('flotilla/partitions/rooms/count'));
    await sim.until(() => sim.counts().other === 16);
  });
});
