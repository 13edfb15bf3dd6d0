import { expect } from 'chai';
import { Listeners, silentLogger } from '../../../../src/base/index.js';
import { EventLog, type EventSources } from '../../../../src/director/dashboard/event-log.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { FakeCluster, type FakeMember } from '../../../support/fake-metadata.js';

/** These directors see only who leads the cluster. */
class World {
  readonly clock = new SimulatedClock();
  readonly cluster = new FakeCluster(this.clock);
  private readonly registryChanges = new Listeners<[member: FakeMember | undefined, change: unknown]>();
  private readonly gossipEvents = new Listeners<[event: unknown]>();
  hasCaughtUp = true;

  /** Applies a change of the registry at one member, or at all. */
  apply(change: unknown, member?: FakeMember): void {
    this.registryChanges.emit(member, change);
  }

  gossip(type: string, id: string): void {
    this.gossipEvents.emit({ type, member: { id, role: 'director' } });
  }

  logOf(member: FakeMember): EventLog {
    const keys = { current: undefined, currentId: undefined, changes: new Listeners<never>() };
    const world = this;
    const metadata = {
      get hasCaughtUp() {
        return world.hasCaughtUp;
      },
      get leadership() {
        return member.leadership;
      },
    };
    const followed = {
      groups: { metadata, all: new Map([[0, { name: 'metadata', group: member }]]) },
      registry: {
        revision: 0,
        snapshot: () => ({ workers: [] }),
        watch: (_revision: number, listener: (change: unknown) => void) => ({
          type: 'watching',
          stop: this.registryChanges.add((at = member, change) => at === member && listener(change)),
        }),
      },
      gossip: { started: async () => ({ onEvent: (listener: () => void) => this.gossipEvents.add(listener) }) },
      gossipKeys: keys,
      ticketKeys: keys,
    } as unknown as EventSources;
    const cluster = { ...followed, metadata: member.store };
    return new EventLog({ cluster, clock: this.clock, logger: silentLogger });
  }
}

function texts(log: EventLog): string[] {
  return log.latest().map(({ text }) => text);
}

const LEFT = { type: 'removed', id: 'w1', cause: 'deregistered' };

function departures(log: EventLog): number[] {
  return log.latest().flatMap(({ text, atMs }) => (text === 'worker w1 left' ? [atMs] : []));
}

describe('the events of a cluster', () => {
  it('keep their time when a restart replays the log', async () => {
    const world = new World();
    const d1 = world.cluster.join('d1');
    const before = world.logOf(d1);
    const leftMs = world.clock.wallMs();
    world.apply(LEFT);
    await before.flush();
    before.close();
    await world.clock.advance(600_000);
    world.hasCaughtUp = false;
    const log = world.logOf(d1);
    world.apply(LEFT);
    world.hasCaughtUp = true;
    await world.clock.advance(2_000);
    expect(departures(log)).to.deep.equal([leftMs]);
    log.close();
  });

  it('keep their time on a follower that applies them late', async () => {
    const world = new World();
    const [d1, d2] = [world.cluster.join('d1'), world.cluster.join('d2')];
    const [leader, follower] = [world.logOf(d1), world.logOf(d2)];
    const leftMs = world.clock.wallMs();
    world.apply(LEFT, d1);
    await world.clock.advance(600_000);
    world.apply(LEFT, d2);
    expect(departures(follower)).to.deep.equal([leftMs]);
    for (const log of [leader, follower]) log.close();
  });

  it('appear once each when their text repeats, also across a change of leader', async () => {
    const world = new World();
    const { clock, cluster } = world;
    const [d1, d2] = [cluster.join('d1'), cluster.join('d2')];
    const logs = [world.logOf(d1), world.logOf(d2)];
    const timesMs: number[] = [];
    for (let at = 0; at < 10; at += 1) {
      timesMs.unshift(clock.wallMs());
      world.apply(LEFT);
      if (at === 6) cluster.lead(d2);
      await clock.advance(700);
    }
    // The events never pause for a whole batch interval.
    expect(departures(logs[0] as EventLog)).to.include.members(timesMs.slice(2));
    await clock.advance(2_000);
    for (const log of logs) {
      expect(departures(log)).to.deep.equal(timesMs);
      log.close();
    }
  });

  it('appear once if a follower sees them after they were stored, and then leads', async () => {
    const world = new World();
    const [d1, d2] = [world.cluster.join('d1'), world.cluster.join('d2')];
    const [leader, follower] = [world.logOf(d1), world.logOf(d2)];
    const leftMs = world.clock.wallMs();
    world.apply(LEFT, d1);
    await world.clock.advance(2_000);
    world.apply(LEFT, d2);
    world.cluster.lead(d2);
    await world.clock.advance(2_000);
    expect(departures(follower)).to.deep.equal([leftMs]);
    for (const log of [leader, follower]) log.close();
  });

  it('keep an outage that only a follower of the next leader has seen', async () => {
    const world = new World();
    const [d1, d2] = [world.cluster.join('d1'), world.cluster.join('d2')];
    const log = world.logOf(d1);
    await world.clock.advance(2_000);
    const lostMs = world.clock.wallMs();
    world.cluster.lead(undefined);
    await world.clock.advance(14_000);
    world.cluster.lead(d2);
    const next = world.logOf(d2);
    await world.clock.advance(2_000);
    expect(log.latest().flatMap(({ type, atMs }) => (type === 'leaderless' ? [atMs] : []))).to.deep.equal([lostMs]);
    for (const each of [log, next]) each.close();
  });

  it('do not include the joins that a restarted follower learns from gossip, even if it then leads', async () => {
    const world = new World();
    world.cluster.join('d1');
    const d2 = world.cluster.join('d2');
    const log = world.logOf(d2);
    await world.clock.advance(1);
    world.gossip('joined', 'd1');
    world.cluster.lead(d2);
    world.gossip('joined', 'd4');
    await world.clock.advance(2_000);
    expect(texts(log).filter((text) => text.endsWith('joined'))).to.deep.equal(['director d4 joined']);
    log.close();
  });

  it('are the same at all directors, and survive a restart of all', async () => {
    const world = new World();
    const { clock, cluster } = world;
    const make = (member: FakeMember): EventLog => world.logOf(member);
    const [d1, d2] = [cluster.join('d1'), cluster.join('d2')];
    const logs = [make(d1), make(d2)];
    await clock.advance(100_000);
    cluster.lead(undefined);
    await clock.advance(100_000);
    cluster.lead(d2);
    await clock.advance(2_000);
    const expected = [
      'd2 leads group metadata in term 4',
      'group metadata has no leader',
      'd1 leads group metadata in term 2',
    ];
    for (const log of logs) expect(texts(log)).to.deep.equal(expected);

    for (const log of logs) log.close();
    await clock.advance(3_600_000);
    const again = [make(d1), make(d2)];
    await clock.advance(2_000);
    for (const log of again) {
      expect(texts(log)).to.deep.equal(expected);
      log.close();
    }
  });

  it('include when a worker becomes unready and ready, but not each change of its reason', async () => {
    const world = new World();
    const log = world.logOf(world.cluster.join('d1'));
    const worker = { id: 'w1', instance: 'a', address: { host: 'h', port: 1 }, state: 'active' };
    for (const unready of [undefined, 'gpu: 90 °C', 'gpu: 95 °C', undefined]) {
      world.apply({ type: 'put', worker: { ...worker, unready } });
      await world.clock.advance(2_000);
    }
    expect(texts(log).filter((text) => text.startsWith('worker'))).to.deep.equal([
      'worker w1 is ready again',
      'worker w1 is not ready: gpu: 90 °C',
      'worker w1 joined at h:1',
    ]);
    log.close();
  });

  it('are limited to the newest 100', async () => {
    const world = new World();
    const { clock, cluster } = world;
    const make = (member: FakeMember): EventLog => world.logOf(member);
    const members = [cluster.join('d1'), cluster.join('d2')];
    const logs = members.map(make);
    for (let turn = 1; turn <= 150; turn += 1) {
      cluster.lead(members[turn % 2]);
      await clock.advance(2_000);
    }
    for (const log of logs) {
      expect(log.latest()).to.have.length(100);
      expect(texts(log)[0]).to.equal(`d1 leads group metadata in term ${cluster.term}`);
      log.close();
    }
    expect(members[0]?.machine.keyCount).to.equal(100);
  });
});
