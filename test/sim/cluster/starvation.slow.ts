import { expect } from 'chai';
import type { RpcError } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/director.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

const Work = defineService('work', {
  quick: unary<Record<string, never>, string>({ idempotent: true }),
  slow: unary<Record<string, never>, string>(),
  ticks: serverStream<Record<string, never>, number>(),
});

/** A director, a worker, and a client that makes all kinds of calls to it. */
async function underLoad(seed: string) {
  const cluster = new SimulatedCluster(seed);
  const director = await cluster.director();
  const { clock } = cluster;
  const sleep = (ms: number) => new Promise<void>((resolve) => void clock.setTimer(ms, resolve));
  const service = implement(Work, {
    quick: () => 'quick',
    slow: async () => {
      await sleep(7_000);
      return 'slow';
    },
    ticks: async function* () {
      for (let tick = 0; ; tick += 1) {
        yield tick;
        await sleep(500);
      }
    },
  });
  const worker = cluster.worker('w1', [service]);
  const client = cluster.client();
  await cluster.until(() => client.registry.workerCount() === 1);
  const changes: string[] = [];
  void (async () => {
    for await (const { type } of client.registry.watch()) changes.push(type);
  })();
  const failures: string[] = [];
  const counts = { quick: 0, slow: 0, ticks: 0 };
  const repeat = async (name: keyof typeof counts, work: () => Promise<void>) => {
    for (;;) {
      await work().catch((error: RpcError) => failures.push(`${name} after ${clock.nowMs()} ms: ${error.message}`));
      await sleep(100);
    }
  };
  const once = (name: 'quick' | 'slow') => async () => {
    await client.callWorker(`work.${name}`, {}, undefined, { timeoutMs: 60_000, waitForReady: true });
    counts[name] += 1;
  };
  void repeat('quick', once('quick'));
  void repeat('slow', once('slow'));
  void repeat('ticks', async () => {
    for await (const _tick of client.service(Work).ticks({}, { timeoutMs: 0, waitForReady: true })) counts.ticks += 1;
  });
  await clock.advance(1_000);
  return { cluster, director, worker, client, changes, failures, counts };
}

const LEASE_MS = 3_000;

describe('a process that gets 5 % of a CPU, in virtual time', () => {
  for (const periodMs of [100, 1_000, 5_000]) {
    for (const who of ['worker', 'director', 'client'] as const) {
      it(`loses no call and no stream: the ${who}, once every ${periodMs} ms`, async () => {
        const nodes = await underLoad(`${who} ${periodMs}`);
        const { cluster, failures, counts, changes } = nodes;
        cluster.process(nodes[who]).starve(0.05, periodMs);
        await cluster.clock.advance(60_000);
        expect(failures).to.deep.equal([]);
        expect(counts.slow).to.be.at.least(4);
        expect(counts.ticks).to.be.at.least(5);
        // A worker that is paused for longer than its lease is indistinguishable from a dead one. Its lease is then
        // extended.
        const removalsMax = who === 'worker' && periodMs > LEASE_MS ? 1 : 0;
        expect(changes.filter((type) => type === 'removed')).to.have.lengthOf.at.most(removalsMax);
      });
    }
  }
});

describe('directors that get 5 % of a CPU, in virtual time', () => {
  for (const periodMs of [300, 1_000]) {
    it(`keep their leader when all of them run once every ${periodMs} ms`, async () => {
      const cluster = new SimulatedCluster(`all ${periodMs}`);
      const directors = await cluster.directors(3);
      await cluster.clock.advance(3_000);
      const changes: unknown[] = [];
      for (const director of directors) {
        metadataOf(director).group.onLeadership((view) => changes.push(view));
        cluster.process(director).starve(0.05, periodMs);
      }
      await cluster.clock.advance(60_000);
      expect(changes).to.deep.equal([]);
    });
  }

  it('start no election when only one follower is starved', async () => {
    const cluster = new SimulatedCluster('follower');
    const directors = await cluster.directors(3);
    await cluster.clock.advance(3_000);
    const follower = directors.find((director) => !metadataOf(director).group.leadership.isLeading) as Director;
    const changes: unknown[] = [];
    for (const director of directors) metadataOf(director).group.onLeadership((view) => changes.push(view));
    cluster.process(follower).starve(0.05, 5_000);
    await cluster.clock.advance(60_000);
    expect(changes).to.deep.equal([]);
  });
});
