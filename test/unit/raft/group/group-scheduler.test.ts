import { expect } from 'chai';
import { GroupScheduler } from '../../../../src/raft/group/group-scheduler.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { bytes, GroupCluster } from '../../../support/group-cluster.js';

describe('raft/group: runs of the engine', () => {
  it('only one is scheduled at a time, so a long run of the state machine lets the event loop do other work', async () => {
    const cluster = await GroupCluster.start({ size: 1, options: { applySliceMs: 5, batch: { commandsMax: 1 } } });
    const leader = await cluster.leader();
    const { clock } = cluster;
    const defer = clock.defer.bind(clock);
    let waiting = 0;
    let waitingMax = 0;
    clock.defer = (run) => {
      waiting += 1;
      waitingMax = Math.max(waitingMax, waiting);
      defer(() => {
        waiting -= 1;
        run();
      });
    };
    leader.machine.onApply = () => clock.standStill(1);
    const commands = Array.from({ length: 1_000 }, (_, at) => leader.group.propose(bytes(`c${at}`)));
    await cluster.run(Promise.all(commands));
    expect(clock.nowMs()).to.be.above(1_000);
    expect(waitingMax).to.equal(1);
  });

  it('heartbeats that change nothing are answered without one, and keep the leader', async () => {
    const cluster = await GroupCluster.start({ size: 3 });
    const leader = await cluster.leader();
    await cluster.clock.advance(1_000);
    const before = cluster.nodes.map(({ group }) => ({ ...group.counters }));
    await cluster.clock.advance(10_000);
    for (const [at, { group }] of cluster.nodes.entries()) {
      const turns = group.counters.turns - (before[at]?.turns ?? 0);
      const messages = group.counters.messagesIn - (before[at]?.messagesIn ?? 0);
      expect(turns).to.be.within(1, 0.55 * messages);
    }
    expect(await cluster.leader()).to.equal(leader);
  });

  it('a lost connection costs one only where a leader has to send something again', async () => {
    const cluster = await GroupCluster.start({ size: 3 });
    const leader = await cluster.leader();
    await cluster.clock.advance(1_000);
    const runsOf = () => cluster.nodes.map(({ group }) => group.counters.turns);
    const before = runsOf();
    for (const { group } of cluster.nodes) for (const { node } of cluster.nodes) group.unreachable(node);
    await cluster.clock.advance(0);
    expect(runsOf()).to.deep.equal(cluster.nodes.map((node, at) => (before[at] ?? 0) + (node === leader ? 1 : 0)));
  });

  it('a write takes one message to each follower and one back under a steady load, and the last commit is announced soon', async () => {
    const cluster = await GroupCluster.start({ size: 3 });
    const leader = await cluster.leader();
    await cluster.clock.advance(1_000);
    const before = cluster.network.sent.length;
    const count = (type: string) =>
      cluster.network.sent.slice(before).filter(({ message }) => message.type === type).length;
    for (let at = 0; at < 100; at += 1) await cluster.run(leader.group.propose(bytes(`c${at}`)));
    expect(count('appendRequest')).to.be.within(200, 210);
    expect(count('appendAccept')).to.be.within(200, 210);
    const answered = count('appendAccept');
    await cluster.clock.advance(10);
    for (const { machine } of cluster.nodes) expect(machine.items).to.have.length(100);
    await cluster.clock.advance(50);
    expect(count('appendAccept')).to.equal(answered + 2);
  });
});

describe('raft/group: engine runs of many groups', () => {
  it('are executed in time slices, in order, with urgent ones before each slice', async () => {
    const clock = new SimulatedClock();
    const done: string[] = [];
    const scheduler = new GroupScheduler(clock, () => done.push('|'));
    const run = (name: string) => () => {
      done.push(name);
      clock.standStill(2);
      if (name === 'b') scheduler.add(run('M'), true);
      if (name === 'a') scheduler.add(run('z'), false);
    };
    for (const name of 'abcdefg') scheduler.add(run(name), false);
    await clock.advance(100);
    expect(done.join('')).to.equal('abc|Mdef|gz|');
  });

  it('advance by one in each slice while an urgent one is always due', async () => {
    const clock = new SimulatedClock();
    const scheduler = new GroupScheduler(clock, () => undefined);
    let others = 0;
    const urgent = () => {
      clock.standStill(10);
      if (others < 3) scheduler.add(urgent, true);
    };
    scheduler.add(urgent, true);
    for (let i = 0; i < 3; i += 1) {
      scheduler.add(() => {
        others += 1;
        clock.standStill(10);
      }, false);
    }
    await clock.advance(1_000);
    expect(others).to.equal(3);
  });
});
