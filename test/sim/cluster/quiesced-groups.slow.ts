import { expect } from 'chai';
import type { Director } from '../../../src/director/director.js';
import type { PeerNetwork, RaftGroup } from '../../../src/raft/index.js';
import { ListMachine } from '../../support/list-machine.js';
import { SimulatedCluster } from './simulated-cluster.js';

const GROUPS = 20;
const COMMAND = Buffer.from('x');
const IDS = Array.from({ length: GROUPS }, (_, at) => at + 1);

/** Three directors with many idle groups. */
async function quiescedCluster(seed: string) {
  const cluster = new SimulatedCluster(seed);
  const directors = await cluster.directors(3, () => IDS.map((id) => ({ id, machine: new ListMachine() })));
  const [first] = directors as [Director];
  for (const id of IDS) await cluster.run(first.group(id).propose(COMMAND));
  const isQuiesced = () => directors.every((director) => IDS.every((id) => groupOf(director, id).status().isQuiesced));
  await cluster.until(isQuiesced);
  return { cluster, directors, isQuiesced };
}

function groupOf(director: Director, id: number): RaftGroup {
  return director.group(id) as RaftGroup;
}

function leaderOf(directors: readonly Director[], id: number): Director | undefined {
  return directors.find((director) => director.group(id).leadership.isLeading);
}

class FailingOnce extends ListMachine {
  willFail = false;

  override snapshot(): AsyncIterable<Uint8Array> {
    if (!this.willFail) return super.snapshot();
    this.willFail = false;
    throw new Error('a test');
  }
}

describe('idle user groups, in virtual time', () => {
  it('send nothing, and keep their leaders', async () => {
    const { cluster, directors, isQuiesced } = await quiescedCluster('silence');
    const sent = () => directors.flatMap((director) => IDS.map((id) => groupOf(director, id).counters.messagesOut));
    const terms = () => IDS.map((id) => groupOf(directors[0] as Director, id).leadership.term);
    const before = [sent(), terms()];
    await cluster.clock.advance(60_000);
    expect([sent(), terms()]).to.deep.equal(before);
    expect(isQuiesced()).to.equal(true);
  });

  it('retry a snapshot that has failed, although nothing wakes them', async () => {
    const cluster = new SimulatedCluster('snapshot', { raft: { snapshot: { logEntries: 100 } } });
    const machines: FailingOnce[] = [];
    const directors = await cluster.directors(3, () => {
      const machine = new FailingOnce();
      machines.push(machine);
      return [{ id: 1, machine }];
    });
    const groups = directors.map((director) => groupOf(director, 1));
    const taken = () => groups.map(({ counters }) => counters.snapshotsTaken);
    await cluster.run((groups[0] as RaftGroup).propose(COMMAND));
    for (const machine of machines) machine.willFail = true;
    while (machines.some(({ willFail }) => willFail)) await cluster.run((groups[0] as RaftGroup).propose(COMMAND));
    const before = taken();
    await cluster.until(() => groups.every((group) => group.status().isQuiesced));
    expect(taken(), 'when they have become quiet').to.deep.equal(before);
    await cluster.clock.advance(10_000);
    expect(taken()).to.deep.equal(before.map((count) => count + 1));
  });

  it('quiesce without a director that is down, and catch it up when it returns', async () => {
    const { cluster, directors } = await quiescedCluster('gone');
    const victim = directors.find((director) => leaderOf(directors, 1) !== director) as Director;
    const others = directors.filter((director) => director !== victim);
    for (const other of others) cluster.network.cut(victim.address, other.address);
    await cluster.until(() => IDS.every((id) => leaderOf(others, id) !== undefined));
    for (const id of IDS) await cluster.run((others[0] as Director).group(id).propose(COMMAND));
    await cluster.until(() => others.every((director) => IDS.every((id) => groupOf(director, id).status().isQuiesced)));
    for (const other of others) cluster.network.heal(victim.address, other.address);
    const isEven = (id: number) => victim.group(id).appliedIndex === (others[0] as Director).group(id).appliedIndex;
    await cluster.until(() => IDS.every(isEven));
  });

  it('wake up for a director that they reach only long after it has joined', async () => {
    const { cluster, directors } = await quiescedCluster('late');
    await cluster.run(cluster.client('operator').admin.addDirector('d4'));
    const late = await cluster.joiner(
      4,
      IDS.map((id) => ({ id, machine: new ListMachine() })),
    );
    const { network } = (directors[0] as unknown as { readonly cluster: { readonly network: PeerNetwork } }).cluster;
    const prototype = Object.getPrototypeOf(network) as PeerNetwork;
    const { send } = prototype;
    prototype.send = function (to, group, ...rest) {
      if (to !== 'd4' || group === 0) send.call(this, to, group, ...rest);
    };
    try {
      await cluster.run(late.begin());
      await cluster.clock.advance(10_000);
    } finally {
      prototype.send = send;
    }
    await cluster.until(() => IDS.every((id) => late.group(id).appliedIndex === directors[0]?.group(id).appliedIndex));
  });

  it('stay awake for an unresponsive member whose director is alive, because nothing would wake them', async () => {
    const { cluster, directors } = await quiescedCluster('heard');
    const leader = leaderOf(directors, 1) as Director;
    const silent = directors.find((director) => director !== leader) as Director;
    const { network } = (silent as unknown as { readonly cluster: { readonly network: PeerNetwork } }).cluster;
    const send = network.send.bind(network);
    network.send = (to, group, ...rest) => (group === 1 ? undefined : send(to, group, ...rest));
    await cluster.run(leader.group(1).propose(COMMAND));
    await cluster.clock.advance(10_000);
    expect(groupOf(leader, 1).status().isQuiesced).to.equal(false);
    network.send = send;
    await cluster.until(() => groupOf(leader, 1).status().isQuiesced);
  });

  for (const [how, takeAway] of Object.entries({
    'is killed': (cluster: SimulatedCluster, director: Director) => cluster.kill(director),
    'stands still': (cluster: SimulatedCluster, director: Director) => cluster.pause(director),
    'is cut off': (cluster: SimulatedCluster, director: Director, others: readonly Director[]) => {
      for (const other of others) cluster.network.cut(director.address, other.address);
    },
  })) {
    it(`elect new leaders within three election timeouts after their director ${how}`, async () => {
      const { cluster, directors } = await quiescedCluster(how);
      const victim = leaderOf(directors, 1) as Director;
      const led = IDS.filter((id) => leaderOf(directors, id) === victim);
      const others = directors.filter((director) => director !== victim);
      takeAway(cluster, victim, others);
      await cluster.until(() => led.every((id) => leaderOf(others, id) !== undefined), 3 * 600);
      for (const id of IDS) await cluster.run((others[0] as Director).group(id).propose(COMMAND));
    });
  }
});
