import { expect } from 'chai';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';
import { unary } from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { expectOrderly, PartitionCluster, steadily } from './partition-cluster.js';

/** The highest number of partitions that were unavailable together, from the event at `index`. */
function mostUnavailable({ events }: PartitionCluster, index: number): number {
  let [count, most] = [0, 0];
  for (const { type } of events.slice(index)) {
    count += Number(type === 'closing') - Number(type === 'opened');
    most = Math.max(most, count);
  }
  return most;
}

describe('partitions that move', () => {
  it('go only to a worker that joins, and only from one that leaves, a few at a time', async () => {
    const sim = await PartitionCluster.start('fewest', 50);
    const [first] = await sim.add('w1', 'w2', 'w3');
    let since = sim.events.length;
    await sim.add('w4');
    expect(sim.opensSince(since).map(({ worker }) => worker)).to.deep.equal(Array(12).fill('w4'));
    expect(mostUnavailable(sim, since)).to.equal(4);

    const leaving = sim.partitionsOf('w1');
    since = sim.events.length;
    expect(await sim.run(first!.drain())).to.equal(true);
    await sim.settle();
    expect(sim.opensSince(since).map(({ partition }) => partition)).to.have.members(leaving);
    expect(mostUnavailable(sim, since)).to.equal(4);
    expect(sim.events.slice(since).filter(({ isAborted }) => isAborted)).to.deep.equal([]);
    expectOrderly(sim);
  });

  it('fail no call of any kind in a rolling deploy', async () => {
    const sim = await PartitionCluster.start('deploy');
    const workers = await sim.add('w1', 'w2', 'w3');
    const stop = steadily(sim, 48, (lane) => {
      const room = sim.at(lane % 12);
      if (lane < 12) return room.where(30);
      if (lane < 24) return Array.fromAsync(room.ticks(3));
      return lane < 36 ? room.upload(['a', 'b'].values()) : Array.fromAsync(room.echo(['a', 'b'].values()));
    });
    const since = sim.events.length;
    for (const [index, worker] of workers.entries()) {
      expect(await sim.run(worker.drain())).to.equal(true);
      await sim.add(`n${index}`);
    }
    expect((await stop()).failures).to.deep.equal([]);
    expect(sim.counts()).to.deep.equal({ n0: 4, n1: 4, n2: 4 });
    expect(sim.opensSince(since).length).to.be.at.most(24);
    expectOrderly(sim);
  });

  it('take the calls along that wait for a slot, also after a crash', async () => {
    const sim = await PartitionCluster.start('slots');
    const [first, second] = await sim.add('w1', 'w2');
    const stop = steadily(sim, 48, (lane) => sim.at(lane % 12).limited(50, { idempotent: true }));
    await sim.add('w3');
    expect(await sim.run(first!.drain())).to.equal(true);
    await sim.settle();
    expectOrderly(sim);
    sim.crash(second!);
    await sim.pass(10_000);
    const { failures, longestMs } = await stop();
    expect(failures).to.deep.equal([]);
    expect(longestMs).to.be.below(9_000);
  });

  it('do not deadlock with handlers that call all partitions', async () => {
    const sim = await PartitionCluster.start('nested');
    const [first] = await sim.add('w1', 'w2');
    const stop = steadily(sim, 36, (lane) => sim.at(lane % 12).gather(20 + lane));
    await sim.add('w3');
    expect(await sim.run(first!.drain())).to.equal(true);
    const { failures, longestMs } = await stop();
    expect(failures).to.deep.equal([]);
    expect(longestMs).to.be.below(2_000);
    expectOrderly(sim);
  });

  it('do not deadlock either if the calls of those handlers are nested themselves', async () => {
    const sim = await PartitionCluster.start('nested twice');
    const Front = definePartitioned('front', { run: unary<number, unknown>() }, { count: 1 });
    const front = implementPartitioned(Front, {
      open: () => undefined,
      handlers: { run: (_, lane, { client }) => sim.rooms.at(client, { partition: lane % 12 }).gather(20 + lane) },
    });
    await sim.grant([front]);
    sim.worker('front', [front]);
    const [first] = await sim.add('w1', 'w2');
    const stop = steadily(sim, 24, (lane) => Front.at(sim.caller, { partition: 0 }).run(lane));
    await sim.pass(200);
    expect(await sim.run(first!.drain())).to.equal(true);
    const { failures, longestMs } = await stop();
    expect(failures).to.deep.equal([]);
    expect(longestMs).to.be.below(2_000);
    expectOrderly(sim);
  });

  it('serve short calls while they wait for a long one', async () => {
    const sim = await PartitionCluster.start('long', 2);
    await sim.add('w1');
    const long = Promise.all([0, 1].map((partition) => sim.at(partition).where(12_000)));
    const stop = steadily(sim, 2, (lane) => sim.at(lane).where(10));
    await sim.pass(100);
    await sim.add('w2');
    expect((await sim.run(long)).map(({ worker }) => worker)).to.deep.equal(['w1', 'w1']);
    const { failures, longestMs } = await stop();
    expect(failures).to.deep.equal([]);
    expect(longestMs).to.be.below(500);
    expectOrderly(sim);
  });

  it('fail no call in a drain although their calls take seconds and overlap', async () => {
    const sim = await PartitionCluster.start('overlap', 24);
    const [first] = await sim.add('w1', 'w2');
    const stop = steadily(sim, 96, (lane) => sim.at(lane % 24).where(3_000 + lane * 10));
    await sim.pass(20_000);
    expect(await sim.run(first!.drain())).to.equal(true);
    expect((await stop()).failures).to.deep.equal([]);
    await sim.settle();
    expectOrderly(sim);
  });

  it('are those without endless streams, which a join does not cut', async () => {
    const sim = await PartitionCluster.start('streams');
    await sim.add('w1');
    const held = [0, 1, 2, 9, 10, 11];
    const streams = Promise.all(held.map((partition) => Array.fromAsync(sim.at(partition).ticks(300))));
    await sim.pass(200);
    await sim.add('w2');
    expect(sim.partitionsOf('w1')).to.have.members(held);
    expect((await sim.run(streams)).map(({ length }) => length)).to.deep.equal(held.map(() => 300));
    expectOrderly(sim);
  });

  it('ask their streams to finish, and take those that can resume along', async () => {
    const sim = await PartitionCluster.start('resume', 1);
    const [first] = await sim.add('w1', 'w2').then((all) => all.filter(({ id }) => id === sim.open().get(0)));
    const numbers: number[] = [];
    const counting = (async () => {
      for await (const number of sim.at(0).counter(0)) if (numbers.push(number) === 30) return;
    })();
    const polite = Array.fromAsync(sim.at(0).polite(1_000));
    await sim.pass(1_000);
    expect(await sim.run(first!.drain(), 2_000)).to.equal(true);
    expect(await sim.run(polite)).to.have.length.within(8, 12);
    await sim.run(counting);
    expect(numbers).to.deep.equal([...Array(30).keys()]);
    expectOrderly(sim);
  });

  it('begin no stream during a drain that its timeout would cut', async () => {
    const sim = await PartitionCluster.start('late streams', 40);
    const [first] = await sim.add('w1', 'w2');
    const stop = steadily(sim, 40, (lane) => Array.fromAsync(sim.at(lane).ticks(45 + (lane % 10))));
    await sim.pass(1_000);
    expect(await sim.run(first!.drain())).to.equal(true);
    expect((await stop()).failures).to.deep.equal([]);
    expectOrderly(sim);
  });

  it('cut an endless stream in time to close before the drain times out', async () => {
    const sim = await PartitionCluster.start('cut', 2);
    const [first] = await sim.add('w1', 'w2');
    const [partition = 0] = sim.partitionsOf('w1');
    const stream = errorOf(Array.fromAsync(sim.at(partition).ticks(10_000)));
    const stop = steadily(sim, 2, () => sim.at(partition).where(10));
    await sim.pass(200);
    expect(await sim.run(first!.drain({ timeoutMs: 20_000 }))).to.equal(true);
    expect(await sim.run(stream)).to.include({ reason: 'PARTITION_LOST', maybeExecuted: true });
    await sim.settle();
    const { failures, longestMs } = await stop();
    expect(failures).to.deep.equal([]);
    expect(longestMs).to.be.below(1_000);
    expectOrderly(sim);
  });

  it('all close in time when the next owner opens them too slowly for the drain', async () => {
    const sim = await PartitionCluster.start('slow', 40);
    const [first] = await sim.add('w1');
    sim.roomWorker('w2', { onOpen: () => sim.sleep(8_000) });
    await sim.pass(500);
    expect(await sim.run(first!.drain({ timeoutMs: 20_000 }))).to.equal(true);
    await sim.settle();
    expect(sim.counts()).to.deep.equal({ w2: 40 });
    expectOrderly(sim);
  });
});
