import { expect } from 'chai';
import { Listeners, silentLogger } from '../../../../src/base/index.js';
import { EventLog, type EventSources } from '../../../../src/director/dashboard/event-log.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { FakeCluster, type FakeMember } from '../../../support/fake-metadata.js';

/** These directors see only who leads the cluster. */
class World {
  readonly clock = new SimulatedClock();
  readonly cluster = new FakeCluster(this.clock);
  readonly registryChanges = new Listeners<[change: unknown]>();

  logOf(member: FakeMember): EventLog {
    const keys = { current: undefined, currentId: undefined, changes: new Listeners<never>() };
    const followed = {
      groups: { all: new Map([[0, { name: 'metadata', group: member }]]) },
      registry: {
        revision: 0,
        snapshot: () => ({ workers: [] }),
        watch: (_revision: number, listener: (change: unknown) => void) => ({
          type: 'watching',
          stop: this.registryChanges.add(listener),
        }),
      },
      gossip: { started: async () => undefined },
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

describe('the events of a cluster', () => {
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
      world.registryChanges.emit({ type: 'put', worker: { ...worker, unready } });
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
