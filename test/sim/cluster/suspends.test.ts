import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { unary } from '../../../src/index.js';
import { singleKey } from '../../../src/metadata/index.js';
import { SuspendableCluster } from '../actors/suspendable-cluster.js';
import { withJob } from '../schedule/scheduled-cluster.js';
import { metadataOf } from './simulated-cluster.js';

const Door = defineActor('door', { set: unary<string, void>(), get: unary<void, string>() });
const doors = () =>
  implementActor(Door, {
    state: () => '',
    handlers: { set: (actor, value) => actor.save(value), get: (actor) => actor.state },
  });

describe('a machine that wakes up from a suspend', () => {
  async function withHolder(ttlMs: number) {
    const cluster = new SuspendableCluster('suspended holder');
    await cluster.begin(1, []);
    const client = cluster.client('holder');
    const { metadata } = client;
    const all = [metadata.lease(ttlMs), metadata.lock('a', { ttlMs }), metadata.election('a').campaign('', { ttlMs })];
    return { cluster, client, held: await cluster.run(Promise.all(all)) };
  }

  for (const asks of [true, false]) {
    it(`has lost its leases, locks and leaderships, ${asks ? 'which isHeld shows immediately' : 'and is notified without asking'}`, async () => {
      const { cluster, client, held } = await withHolder(30_000);
      cluster.suspend(client);
      cluster.isolate(client, cluster.nodes);
      await cluster.run(cluster.operator.metadata.lock('a'));
      cluster.resume(client);
      if (asks) expect(held.map(({ isHeld }) => isHeld)).to.deep.equal([false, false, false]);
      await cluster.pass(asks ? 1 : 501);
      expect(held.map(({ lost }) => lost.reason?.reason)).to.deep.equal(['KV_LEASE_UNKNOWN', 'LOCK_LOST', 'LOCK_LOST']);
    });
  }

  it('renews in time after a suspend that was shorter than its leases', async () => {
    const { cluster, client, held } = await withHolder(12_000);
    cluster.suspend(client);
    await cluster.pass(10_000);
    cluster.resume(client);
    await cluster.pass(20_000);
    expect(held.map(({ isHeld }) => isHeld)).to.deep.equal([true, true, true]);
  });

  it('does not extend its leases when its wall clock is set back', async () => {
    const { cluster, client, held } = await withHolder(3_000);
    cluster.isolate(client, cluster.nodes);
    cluster.process(client).jumpWallClock(-3_600_000);
    await cluster.pass(2_900);
    expect(held.map(({ isHeld }) => isHeld)).to.deep.equal([false, false, false]);
  });

  it('answers no call from the former state of an actor', async () => {
    const cluster = new SuspendableCluster('suspended owner');
    await cluster.begin(1, [doors()]);
    const owner = cluster.worker('w1', [doors()]);
    const reader = cluster.client('reader');
    await cluster.run(Door.at(reader, 'a').set('old', { waitForReady: true }));
    const machine = [owner, reader];
    for (const node of machine) cluster.suspend(node);
    const successor = cluster.worker('w2', [doors()]);
    const heals = machine.map((node) => cluster.isolate(node, [...cluster.nodes, successor]));
    await cluster.pass(12_000);
    await cluster.run(Door.at(cluster.operator, 'a').set('new', { idempotent: true }));
    for (const node of machine) cluster.resume(node);
    const read = Door.at(reader, 'a').get(undefined, { timeoutMs: 60_000 });
    await cluster.pass(100);
    for (const heal of heals) heal();
    expect(await cluster.run(read)).to.equal('new');
  });
});

describe('a run of a schedule', () => {
  async function running() {
    const sim = await withJob({ every: '10s', leaseMs: 60_000 }, 1e9);
    const worker = sim.start();
    await sim.cluster.until(() => sim.runs.length === 1);
    return { ...sim, worker };
  }

  it('is aborted when its claim is deleted', async () => {
    const { cluster, directors, aborts } = await running();
    const range = singleKey('flotilla/schedules/job/claim');
    await cluster.run(metadataOf(directors[0]!).execute({ type: 'delete', range, returnPrevious: false }));
    await cluster.clock.advance(100);
    expect(aborts).to.deep.equal(['KV_LEASE_UNKNOWN']);
  });

  it('is aborted when the wall clock shows a suspend that was longer than its lease, and the schedule continues', async () => {
    const { cluster, worker, aborts, runs } = await running();
    cluster.process(worker).jumpWallClock(60_000);
    await cluster.clock.advance(501);
    expect(aborts).to.deep.equal(['KV_LEASE_UNKNOWN']);
    await cluster.until(() => runs.length === 2);
  });
});
