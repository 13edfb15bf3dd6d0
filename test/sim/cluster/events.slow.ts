import { expect } from 'chai';
import { ClusterService, type ClusterStatus } from '../../../src/admin/index.js';
import { pause } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/index.js';
import { RegistryService } from '../../../src/registry/index.js';
import { defineService, implement, methodRef, unary } from '../../../src/rpc/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { problemsOf } from '../../support/diagnose.js';
import { directorAddress, metadataOf, SimulatedCluster } from './simulated-cluster.js';

const MINUTE_MS = 60_000;

class EventCluster extends SimulatedCluster {
  running: Director[] = [];

  static async start(count: number): Promise<EventCluster> {
    const cluster = new EventCluster('events', {}, 1 << 20);
    cluster.running = await cluster.directors(count);
    return cluster;
  }

  get leader(): Director {
    return this.running.find((director) => metadataOf(director).group.leadership.isLeading) as Director;
  }

  pass(ms: number): Promise<void> {
    return this.run(pause(this.clock, ms), 2 * ms);
  }

  async startWorker(id: string): Promise<Worker> {
    const worker = this.worker(id, [], undefined, Number(this.leader.id.slice(1)));
    await this.until(() => worker.status().registered);
    return worker;
  }

  stop(director: Director): void {
    this.kill(director);
    this.process(director).pause();
    this.running = this.running.filter((each) => each !== director);
  }

  async restart(...numbers: readonly number[]): Promise<void> {
    const directors = await this.run(Promise.all(numbers.map((number) => this.restarted(number, 3))));
    await this.run(Promise.all(directors.map((director) => director.begin())));
    this.running.push(...directors);
    await this.pass(10_000);
  }

  /** The events of one type, oldest first. All directors must agree on them. */
  events(type: string) {
    const [first = [], ...others] = this.running.map((director) => director.status().events ?? []);
    for (const other of others) expect(other).to.deep.equal(first);
    return first.filter((event) => event.type === type).reverse();
  }

  crashLoops(...workers: readonly string[]) {
    const answering = this.running.map((director) => ({ address: director.id, status: director.status() }));
    const members = workers.map(
      (id) => ({ id, role: 'worker', address: '', state: 'active', tags: {}, methods: [] }) as const,
    );
    return problemsOf({ answering, silent: [] }, members, this.clock.wallMs()).filter(({ what }) =>
      what.includes('crash'),
    );
  }
}

describe('the restarts of a worker', () => {
  it('are counted across expired leases and a change of leader, until the worker stays up', async () => {
    const cluster = await EventCluster.start(3);
    let worker = await cluster.startWorker('w1');
    for (const step of ['quick', 'expired', 'new leader']) {
      expect(cluster.crashLoops('w1')).to.deep.equal([]);
      cluster.kill(worker);
      if (step !== 'quick') await cluster.pass(30_000);
      if (step === 'new leader') cluster.stop(cluster.leader);
      await cluster.until(() => cluster.leader !== undefined);
      worker = await cluster.startWorker('w1');
      await cluster.pass(3_000);
    }
    const restarts = cluster.events('restarted');
    expect(restarts.map(({ restart }) => restart?.count)).to.deep.equal([1, 2, 3]);
    const [loop] = cluster.crashLoops('w1');
    expect(loop?.what).to.equal('worker w1 is in a crash loop: it has restarted 3 times without a drain');
    expect(loop?.sinceMs).to.be.closeTo(restarts[0]?.atMs ?? 0, 100);
    expect(cluster.crashLoops(), 'after it has left').to.deep.equal([]);
    await cluster.pass(10 * MINUTE_MS);
    expect(cluster.crashLoops('w1')).to.deep.equal([]);
  });

  it('exclude drains, closes, and a process that registers again after losing its lease', async () => {
    const cluster = await EventCluster.start(1);
    await cluster.run((await cluster.startWorker('w1')).drain());
    await cluster.run((await cluster.startWorker('w1')).close());
    const worker = await cluster.startWorker('w1');
    cluster.pause(worker);
    await cluster.pass(30_000);
    cluster.resume(worker);
    await cluster.pass(30_000);
    expect(cluster.events('joined').filter(({ text }) => text.startsWith('worker w1'))).to.have.length(4);
    expect(cluster.events('restarted')).to.deep.equal([]);
  });
});

describe('an ejection', () => {
  it('is the only event that is withheld from a caller that may not administer', async () => {
    const cluster = await EventCluster.start(1);
    const Shop = defineService('shop', { pay: unary<null, null>() });
    const worker = cluster.worker('w1', [implement(Shop, { pay: () => null })]);
    await cluster.until(() => worker.status().registered);
    const target = { address: directorAddress(1), role: 'director', id: undefined } as const;
    const report = { missing: [], ejected: ['w1'] };
    await cluster.run(
      cluster.channels('bank').ask(target, methodRef(RegistryService, 'report'), report, { timeoutMs: 5_000 }),
    );
    const typesFor = async (id: string) => {
      const asking = cluster.channels(id).ask(target, methodRef(ClusterService, 'status'), {}, { timeoutMs: 5_000 });
      return ((await cluster.run(asking)) as ClusterStatus).events?.map(({ type }) => type);
    };
    expect(await typesFor('shop')).to.have.members(['joined', 'elected']);
    expect(await typesFor('operator')).to.have.members(['ejected', 'joined', 'elected']);
  });
});

describe('an outage of the directors', () => {
  it('is dated to a minute after all of them were killed, long after the last event', async () => {
    const cluster = await EventCluster.start(3);
    await cluster.startWorker('w1');
    await cluster.pass(5 * MINUTE_MS);
    for (const director of cluster.running) cluster.stop(director);
    const lostMs = cluster.clock.wallMs();
    await cluster.pass(5 * MINUTE_MS);
    await cluster.restart(1, 2, 3);
    const [outage, ...others] = cluster.events('outage');
    expect(others).to.deep.equal([]);
    expect(outage?.atMs).to.be.within(lostMs - MINUTE_MS - 1_000, lostMs);
    expect(outage?.text).to.match(/^the cluster had no leader from about this time, for up to [56] min/);
  });

  it('keeps what the surviving director saw, also after it restarts', async () => {
    const cluster = await EventCluster.start(3);
    await cluster.pass(10_000);
    for (const director of cluster.running.slice(0, 2)) cluster.stop(director);
    const lostMs = cluster.clock.wallMs();
    await cluster.pass(MINUTE_MS);
    await cluster.restart(1, 2);
    cluster.stop(cluster.running[0] as Director);
    await cluster.restart(3);
    expect(cluster.events('leaderless')[0]?.atMs).to.be.within(lostMs, lostMs + 5_000);
    expect(cluster.events('outage')).to.have.length(1);
  });

  it('is not reported for the start of a cluster, an election, or a restart of one director after another', async () => {
    const cluster = await EventCluster.start(3);
    for (const number of [1, 2, 3]) {
      await cluster.pass(MINUTE_MS);
      cluster.stop(cluster.running[0] as Director);
      await cluster.pass(10_000);
      await cluster.restart(number);
    }
    expect(cluster.events('elected')).to.have.length.above(1);
    expect(cluster.events('outage')).to.deep.equal([]);
  });
});
