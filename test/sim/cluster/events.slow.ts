import { expect } from 'chai';
import { ClusterService, type ClusterStatus, eventsAbout } from '../../../src/admin/index.js';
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

  /** The problems whose text includes `text`, with these workers registered. */
  problems(text: string, ...workers: readonly string[]) {
    const answering = this.running.map((director) => ({ address: director.id, status: director.status() }));
    const members = workers.map(
      (id) => ({ id, role: 'worker', address: '', state: 'active', tags: {}, methods: [] }) as const,
    );
    return problemsOf({ answering, silent: [] }, members, this.clock.wallMs()).filter(({ what }) =>
      what.includes(text),
    );
  }

  crashLoops(...workers: readonly string[]) {
    return this.problems('crash', ...workers);
  }

  /** The types of the events about a director, newest first. */
  history({ id }: Director): string[] {
    return eventsAbout(this.leader.status().events ?? [], `director ${id}`).map(({ type }) => type);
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

describe('the start of a problem', () => {
  it('is known for lost directors and a lost leader, until the last witness restarts', async () => {
    const cluster = await EventCluster.start(3);
    await cluster.pass(10_000);
    const { leader } = cluster;
    const [follower, survivor] = cluster.running.filter((each) => each !== leader) as [Director, Director];
    const sinceMs = (text: string) => cluster.problems(text).map((problem) => problem.sinceMs);
    cluster.stop(follower);
    const firstMs = cluster.clock.wallMs();
    await cluster.pass(MINUTE_MS);
    expect(sinceMs(`director ${follower.id}`)[0]).to.be.within(firstMs - 1_000, firstMs);
    cluster.stop(leader);
    const secondMs = cluster.clock.wallMs();
    await cluster.pass(MINUTE_MS);
    expect(sinceMs(`director ${follower.id}`)[0]).to.be.within(firstMs, firstMs + 5_000);
    expect(sinceMs(`director ${leader.id}`)[0]).to.be.within(secondMs, secondMs + 5_000);
    expect(sinceMs('no leader')[0]).to.be.within(secondMs, secondMs + 5_000);

    cluster.stop(survivor);
    const restarted = await cluster.run(cluster.restarted(Number(survivor.id.slice(1)), 3));
    void restarted.begin();
    cluster.running.push(restarted);
    await cluster.pass(MINUTE_MS);
    expect([...sinceMs('no leader'), ...sinceMs(`director ${leader.id}`)]).to.deep.equal([undefined, undefined]);
  });

  it('is not moved to a later election', async () => {
    const cluster = await EventCluster.start(3);
    await cluster.pass(10_000);
    const lost = cluster.running.find((each) => each !== cluster.leader) as Director;
    cluster.stop(lost);
    const lostMs = cluster.clock.wallMs();
    await cluster.pass(MINUTE_MS);
    const numbers = cluster.running.map(({ id }) => Number(id.slice(1)));
    for (const director of cluster.running) cluster.stop(director);
    await cluster.restart(...numbers);
    expect(cluster.problems(`director ${lost.id}`)[0]?.sinceMs).to.be.within(lostMs, lostMs + 5_000);
    expect(cluster.history(lost)[0]).to.equal('failed');
  });
});

describe('a director that was declared dead', () => {
  it('recovers in the events if a restarted director wins the election', async () => {
    const cluster = await EventCluster.start(3);
    await cluster.pass(10_000);
    const survivor = cluster.leader;
    const lost = cluster.running.filter((each) => each !== survivor);
    for (const director of lost) {
      cluster.stop(director);
      await cluster.pass(30_000);
    }
    // The survivor loses the election, but learns of it in time to store what it has seen.
    cluster.pause(survivor);
    cluster.clock.setTimer(3_000, () => cluster.resume(survivor));
    await cluster.restart(...lost.map(({ id }) => Number(id.slice(1))));
    expect(cluster.leader).not.to.equal(survivor);
    for (const director of lost) {
      const [latest, ...earlier] = cluster.history(director);
      expect(latest, director.id).to.be.oneOf(['recovered', 'joined']);
      expect(earlier.slice(0, 2)).to.deep.equal(['failed', 'suspected']);
    }
  });

  it('recovers in the events if no witness of its death is left', async () => {
    const cluster = await EventCluster.start(3);
    await cluster.pass(2 * MINUTE_MS);
    const lost = cluster.running.find((each) => each !== cluster.leader) as Director;
    cluster.stop(lost);
    await cluster.pass(MINUTE_MS);
    for (const director of cluster.running) cluster.stop(director);
    await cluster.restart(1, 2, 3);
    expect(cluster.history(lost).slice(0, 3)).to.deep.equal(['recovered', 'failed', 'suspected']);
  });
});

describe('a restart of all directors', () => {
  for (const downMs of [10_000, 17_000, 20_000]) {
    it(`records nothing that workers still gossip about the processes of ${downMs} ms ago`, async () => {
      const cluster = await EventCluster.start(3);
      const workers = ['w0', 'w1'].map((id) => cluster.gossipingWorker(id, 3));
      await cluster.run(Promise.all(workers.map((worker) => worker.membership())));
      await cluster.pass(10_000);
      for (const director of cluster.running) cluster.stop(director);
      await cluster.pass(downMs);
      await cluster.restart(1, 2, 3);
      await cluster.pass(10_000);
      expect(['suspected', 'failed', 'recovered'].flatMap((type) => cluster.events(type))).to.deep.equal([]);
    });
  }
});
