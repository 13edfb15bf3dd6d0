import { expect } from 'chai';
import type { ClusterEvent } from '../../../../src/admin/index.js';
import { Listeners, nodeId, silentLogger } from '../../../../src/base/index.js';
import { EventLog } from '../../../../src/director/dashboard/event-log.js';
import type { EventSources } from '../../../../src/director/dashboard/event-sources.js';
import { jsonPut, prefixRange, RESERVED_PREFIX } from '../../../../src/metadata/index.js';
import { ClientReports, type WorkerRecord } from '../../../../src/registry/index.js';
import type { CallContext } from '../../../../src/rpc/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { FakeCluster, type FakeMember } from '../../../support/fake-metadata.js';
import { readProjectFile } from '../../project/project-root.js';

/** These directors see only who leads the cluster. */
class World {
  readonly clock = new SimulatedClock();
  readonly cluster = new FakeCluster(this.clock);
  private readonly registryChanges = new Listeners<[member: FakeMember | undefined, change: unknown]>();
  private readonly gossipEvents = new Listeners<[event: unknown]>();
  private readonly reports = new Map<FakeMember, ClientReports>();
  hasCaughtUp = true;

  eject(at: FakeMember, client: string, worker: string): void {
    const context = { peer: { id: client, fingerprint: client, may: () => true } } as unknown as CallContext;
    this.reports.get(at)?.add({ missing: [], ejected: [nodeId(worker)] }, context);
  }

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
    const registry = { get: () => ({ methods: [{ name: 'a.b' }] }) as unknown as WorkerRecord };
    const reports = new ClientReports({ clock: this.clock, registry, queuedCallsMax: 1 });
    this.reports.set(member, reports);
    const followed = {
      reports,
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
    return new EventLog({ cluster, node: member.node, clock: this.clock, logger: silentLogger });
  }
}

function texts(log: EventLog): string[] {
  return log.latest().map(({ text }) => text);
}

const LEFT = { type: 'removed', id: 'w1', cause: 'deregistered', revision: 1 };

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
      world.apply({ ...LEFT, revision: at });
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
    await world.clock.advance(2_000);
    for (const each of [log, next]) {
      expect(each.latest().flatMap(({ type, atMs }) => (type === 'leaderless' ? [atMs] : []))).to.deep.equal([lostMs]);
      each.close();
    }
  });

  it('do not include what a follower saw while it was cut off from a working cluster', async () => {
    const world = new World();
    const [d1, d2] = [world.cluster.join('d1'), world.cluster.join('d2')];
    const logs = [world.logOf(d1), world.logOf(d2)];
    await world.clock.advance(2_000);
    d2.cutOff(true);
    await world.clock.advance(60_000);
    d2.cutOff(false);
    await world.clock.advance(10_000);
    for (const log of logs) {
      expect(texts(log)).to.deep.equal(['d1 leads group metadata in term 2']);
      log.close();
    }
  });

  it('include the ejections reported to any director, of which a noisy client displaces only its own', async () => {
    const world = new World();
    const [d1, d2] = [world.cluster.join('d1'), world.cluster.join('d2')];
    const logs = [world.logOf(d1), world.logOf(d2)];
    world.eject(d1, 'quiet', 'w1');
    world.eject(d2, 'calm', 'w1');
    await world.clock.advance(40_000);
    let writes = 0;
    const execute = d2.store.execute.bind(d2.store);
    d2.store.execute = (...request) => {
      writes += 1;
      return execute(...request);
    };
    for (let report = 0; report < 3_000; report += 1) {
      world.eject(d2, 'noisy', `w${report}`);
      await world.clock.advance(100);
    }
    await world.clock.advance(40_000);
    expect(writes, 'one write in 30 s').to.equal(11);
    for (const log of logs) {
      const names = texts(log).map((text) => text.split(' ')[1]);
      expect(names).to.have.members([...Array(5).fill('noisy'), 'quiet', 'calm', 'leads']);
      log.close();
    }
  });

  it('keep 20 ejections of many clients, besides the other events', async () => {
    const world = new World();
    const d1 = world.cluster.join('d1');
    const log = world.logOf(d1);
    for (let client = 0; client < 150; client += 1) {
      world.eject(d1, `c${client}`, 'w1');
      await world.clock.advance(61_000);
    }
    const clients = Array.from({ length: 20 }, (_, at) => `c${149 - at}`);
    expect(texts(log).map((text) => text.split(' ')[1])).to.deep.equal([...clients, 'leads']);
    log.close();
  });

  it('continue a ring of records that have only the required fields, and keep those fields and keys', async () => {
    const world = new World();
    const d1 = world.cluster.join('d1');
    const prefix = `${RESERVED_PREFIX}events/`;
    const stored = { number: 141, atMs: world.clock.wallMs(), type: 'left', text: 'worker w0 left' };
    await d1.store.execute(jsonPut(`${prefix}41`, stored));
    const log = world.logOf(d1);
    world.eject(d1, 'c', 'w1');
    await world.clock.advance(2_000);
    expect(texts(log)).to.have.length(3).and.to.include(stored.text);
    const records = Array.from(d1.machine.items(prefixRange(prefix)), ({ key, value }) => {
      const record = JSON.parse(Buffer.from(value).toString());
      expect(record).to.include.keys(Object.keys(stored));
      return `${key.slice(prefix.length)} ${record.number}`;
    });
    expect(records).to.deep.equal(['-1 -1', '41 141', '42 142']);
    log.close();
  });

  it('are read from captured records that have the optional fields', async () => {
    const world = new World();
    const d1 = world.cluster.join('d1');
    const captured: Record<string, ClusterEvent & { number: number }> = JSON.parse(
      readProjectFile('test/compat/formats/events-1.json'),
    );
    for (const [key, record] of Object.entries(captured)) await d1.store.execute(jsonPut(key, record));
    const log = world.logOf(d1);
    const expected = Object.values(captured).map(({ number, atMs, type, text, restart }) => {
      return { id: `c${number}`, atMs, type, text, ...(restart && { restart }) };
    });
    expect(log.latest()).to.have.deep.members(expected);
    log.close();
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
      'the cluster had no leader from about this time, for up to 1 min 40 s',
      'group metadata has no leader',
      'd1 leads group metadata in term 2',
    ];
    for (const log of logs) expect(texts(log)).to.deep.equal(expected);

    for (const log of logs) log.close();
    await clock.advance(3_600_000);
    const again = [make(d1), make(d2)];
    await clock.advance(2_000);
    for (const log of again) {
      expect(texts(log)).to.deep.equal([
        'the cluster had no leader from about this time, for up to 1 h 0 min',
        ...expected,
      ]);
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
