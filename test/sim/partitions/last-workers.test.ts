import { expect } from 'chai';
import type { OwnedPartition } from '../../../src/partitions/index.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { expectOrderly, PartitionCluster, type RoomOptions, steadily } from './partition-cluster.js';

/** Waits that long, calls all partitions, and returns the errors. */
const Front = defineService('front', { run: unary<number, string[]>() });

async function start(seed: string, ids: readonly string[], options: RoomOptions = {}) {
  const sim = await PartitionCluster.start(seed, 12, { latencyMs: 2 });
  const front = implement(Front, {
    async run(delayMs, { client }) {
      await sim.sleep(delayMs);
      return (await sim.rooms.all(client).where(10)).flatMap((result) => (result.ok ? [] : result.error.message));
    },
  });
  const workers = ids.map((id) => sim.roomWorker(id, { others: [front], ...options }));
  await sim.settle(...ids);
  const scatter = (worker: string, delayMs: number) => sim.caller.service(Front).run(delayMs, { worker });
  return { sim, workers, scatter };
}

async function drainAll(sim: PartitionCluster, workers: readonly Worker[], gapMs = 0): Promise<void> {
  const drains = workers.map((worker, index) => sim.sleep(100 + index * gapMs).then(() => worker.drain()));
  expect(await sim.run(Promise.all(drains))).to.not.include(false);
}

describe('partitions that no worker is left to take', () => {
  it('stay open on the last worker for its own calls, and close before its drain ends', async () => {
    const { sim, workers, scatter } = await start('last', ['w1'], { onClose: () => sim.sleep(6_000) });
    const call = scatter('w1', 2_000);
    await drainAll(sim, workers);
    expect(await call).to.deep.equal([]);
    expect(sim.events.filter(({ type, isAborted }) => type === 'closed' && !isAborted)).to.have.length(12);
    expectOrderly(sim);
  });

  for (const gapMs of [0, 30, 500]) {
    it(`answer a scatter of the only busy worker when all drain ${gapMs} ms apart`, async () => {
      const { sim, workers, scatter } = await start('together', ['w1', 'w2', 'w3']);
      const call = scatter('w1', 2_000);
      await drainAll(sim, workers, gapMs);
      expect(await call).to.deep.equal([]);
      expect(sim.open().size).to.equal(0);
      expectOrderly(sim);
    });

    it(`answer the scatters of all workers when those drain ${gapMs} ms apart`, async () => {
      const { sim, workers, scatter } = await start('all busy', ['w1', 'w2', 'w3']);
      const calls = Array.from({ length: 60 }, (_, at) => scatter(`w${1 + (at % 3)}`, 90 + 7 * at * (1 + (at % 3))));
      await drainAll(sim, workers, gapMs);
      expect((await Promise.all(calls)).flat()).to.deep.equal([]);
      expectOrderly(sim);
    });
  }

  it('close in time, and cut no call, although another worker keeps calling them', async () => {
    const { sim, workers } = await start('steady', ['w1']);
    const other = await sim.run(sim.worker('other').client());
    const call = (lane: number) =>
      sim.rooms.at(other, { partition: lane }).where(300 + 37 * lane, { timeoutMs: 3_000 });
    const stop = steadily(sim, 12, (lane) => call(lane).catch((error) => expect(error.maybeExecuted).to.equal(false)));
    await drainAll(sim, workers);
    expect((await stop()).failures).to.deep.equal([]);
    expect(sim.events.filter(({ type, isAborted }) => type === 'closed' && !isAborted)).to.have.length(12);
    expectOrderly(sim);
  });

  it('are not borrowed again by a worker that is closed during its drain', async () => {
    const onClose = ({ number }: OwnedPartition): Promise<void> => sim.sleep(100 * number);
    const { sim, workers, scatter } = await start('closed', ['w1', 'w2'], { onClose });
    const calls = [scatter('w1', 3_000), scatter('w1', 20_000)].map((call) => call.catch(() => undefined));
    await sim.pass(100);
    for (const worker of workers) void worker.drain();
    expect(await sim.run(calls[0]!)).to.deep.equal([]);
    const since = sim.events.length;
    await sim.run(workers[0]!.close());
    expect(sim.opensSince(since)).to.deep.equal([]);
    expect(sim.events.filter(({ type }) => type === 'closed')).to.have.length(sim.opensSince(0).length);
  });

  it('are not opened by a worker whose claims arrive while it closes', async () => {
    for (let delayMs = 0; delayMs < 40; delayMs += 4) {
      const onClose = (): Promise<void> => sim.sleep(500);
      const { sim, workers } = await start('late claims', ['w1', 'w2'], { onClose });
      void workers[1]!.drain();
      await sim.until(() => sim.events.some(({ type }) => type === 'closed'));
      await sim.pass(delayMs);
      await sim.run(workers[0]!.close());
      const events = sim.events.filter(({ worker }) => worker === 'w1');
      const count = (wanted: string): number => events.filter(({ type }) => type === wanted).length;
      expect(count('closed'), `after ${delayMs} ms`).to.equal(count('opening'));
    }
  });

  it('are not opened again before the backoff after a failure has ended', async () => {
    let isBroken = false;
    const onOpen = () => (isBroken ? Promise.reject(new Error('the disk is gone')) : undefined);
    const { sim, workers } = await start('broken', ['w1', 'w2'], { onOpen });
    const [partition] = sim.partitionsOf('w2');
    const since = sim.events.length;
    const call = sim.caller.service(Front).run(1_000, { worker: 'w1', timeoutMs: 4_000 });
    isBroken = true;
    await drainAll(sim, workers);
    expect(await call).to.have.length(6);
    expect(sim.opensSince(since).filter((event) => event.partition === partition)).to.have.length.within(1, 4);
  });
});
