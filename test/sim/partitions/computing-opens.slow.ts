import { expect } from 'chai';
import { pause } from '../../../src/base/index.js';
import type { OwnedPartition } from '../../../src/partitions/index.js';
import { SimulatedCpu } from '../overload/simulated-cpu.js';
import { PartitionCluster } from './partition-cluster.js';

interface Host {
  wait(ms: number): Promise<void>;
  compute(ms: number): void;
}

type Open = (host: Host, partition: OwnedPartition) => unknown;

function addWorker(sim: PartitionCluster, id: string, open: Open) {
  const host: Host = { wait: (ms) => pause(sim.process(worker), ms), compute: (ms) => cpu.compute(ms) };
  const worker = sim.roomWorker(id, { onOpen: (partition) => open(host, partition) });
  const cpu = new SimulatedCpu(sim.clock, sim.process(worker));
  return worker;
}

function readAndCompute(readMs: number, writeMs = 0): Open {
  return async ({ wait, compute }) => {
    await wait(readMs);
    compute(250);
    if (writeMs > 0) await wait(writeMs);
  };
}

async function expectAnswers(sim: PartitionCluster): Promise<void> {
  const results = await sim.run(sim.rooms.all(sim.caller).where(0));
  expect(results.filter(({ ok }) => ok)).to.have.length(sim.count);
}

const closings = ({ events }: PartitionCluster, since = 0) =>
  events.slice(since).filter(({ type }) => type === 'closing');

describe('partitions whose open computes', () => {
  const OPENS: Record<string, Open> = {
    immediately: ({ compute }) => compute(250),
    'briefly after a read': async ({ wait, compute }) => {
      await wait(200);
      compute(60);
    },
    'after a short read': readAndCompute(20),
    'after a long read': readAndCompute(3_000),
    'between a read and a write': readAndCompute(100, 100),
  };

  for (const [when, open] of Object.entries(OPENS)) {
    it(`${when} are all opened once, under one lease`, async () => {
      const sim = await PartitionCluster.start('computing', 32);
      addWorker(sim, 'w1', open);
      await sim.until(() => sim.open().size === 32, 30_000);
      await expectAnswers(sim);
      expect(sim.opensSince(0)).to.have.length(32);
    });

    it(`${when} leave a survivor's own open, although those were cheap`, async () => {
      const sim = await PartitionCluster.start('survivor', 64);
      let hasGrown = false;
      const [first] = ['w1', 'w2'].map((id) => addWorker(sim, id, (...given) => hasGrown && open(...given)));
      await sim.settle('w1', 'w2');
      const since = sim.events.length;
      hasGrown = true;
      sim.crash(first!);
      await sim.until(() => sim.counts().w2 === 64, 40_000);
      await expectAnswers(sim);
      expect(closings(sim, since)).to.deep.equal([]);
    });
  }

  it('after one shared wait are opened at the second attempt', async () => {
    const sim = await PartitionCluster.start('shared-wait', 32);
    let connected: Promise<void> | undefined;
    addWorker(sim, 'w1', async ({ wait, compute }) => {
      connected ??= wait(10_000);
      await connected;
      compute(250);
    });
    await sim.pass(60_000);
    await expectAnswers(sim);
    expect(sim.opensSince(0)).to.have.length(64);
  });

  it('for a second, between a long read and a write, are opened in the end', async () => {
    const sim = await PartitionCluster.start('heavy', 32);
    addWorker(sim, 'w1', async ({ wait, compute }) => {
      await wait(3_000);
      compute(1_000);
      await wait(100);
    });
    await sim.until(() => sim.open().size === 32, 120_000);
    await expectAnswers(sim);
  });

  it('for longer than the lease back off, and let the others answer', async () => {
    const sim = await PartitionCluster.start('too-long', 4);
    addWorker(sim, 'w1', ({ compute }, { number }) => number === 0 && compute(6_000));
    await sim.pass(120_000);
    expect(sim.opensSince(0).filter(({ partition }) => partition === 0)).to.have.length.within(4, 9);
    expect((await sim.run(sim.at(1).where(0))).worker).to.equal('w1');
  });
});

describe('partitions whose open only waits', () => {
  it('are opened concurrently', async () => {
    const sim = await PartitionCluster.start('waiting', 64);
    addWorker(sim, 'w1', ({ wait }) => wait(1_000));
    await sim.until(() => sim.open().size === 64, 60_000);
    expect(sim.clock.nowMs() - sim.events[0]!.atMs).to.be.below(4_000);
  });

  it('start together if they take no time', async () => {
    const sim = await PartitionCluster.start('instant', 64);
    addWorker(sim, 'w1', () => undefined);
    await sim.until(() => sim.open().size === 64);
    expect(new Set(sim.opensSince(0).map(({ atMs }) => atMs)).size).to.equal(1);
  });

  it('are not held back by one that hangs', async () => {
    const sim = await PartitionCluster.start('hanging', 8);
    addWorker(sim, 'w1', ({ wait }) => wait(sim.events.length === 1 ? 50_000 : 10));
    await sim.until(() => sim.open().size === 7, 60_000);
    expect(sim.clock.nowMs() - sim.events[0]!.atMs).to.be.below(1_000);
  });

  it('are not held back for long by a pause of the process', async () => {
    const sim = await PartitionCluster.start('paused', 8);
    const worker = sim.roomWorker('w1', { leaseMs: 600_000 });
    await sim.until(() => sim.events.length > 0);
    sim.pause(worker);
    await sim.pass(60_000);
    sim.resume(worker);
    await sim.until(() => sim.open().size === 8, 5_000);
  });
});
