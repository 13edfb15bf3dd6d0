import { expect } from 'chai';
import { Prng, silentLogger } from '../../../src/base/index.js';
import { RpcChannel } from '../../../src/node/index.js';
import { ChannelPool } from '../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../src/testing/index.js';
import type { ConnectTarget } from '../../../src/transport/index.js';
import { GossipHost } from '../../integration/gossip/gossip-host.js';

const DIRECTOR = { address: { host: '10.0.0.1', port: 7_401 }, role: 'director', id: undefined } as const;

/** Starts a director and workers in virtual time. Their calls use TCP, and their datagrams arrive. */
async function startCluster(size: number) {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1, earlyData: false });
  const dials: ConnectTarget[] = [];
  const hosts: GossipHost[] = [];
  for (let at = 0; at < size; at += 1) {
    const identity = testIdentity(at === 0 ? 'director' : 'worker', `n${at}`);
    const endpoint = network.createEndpoint({ address: { host: `10.0.0.${at + 1}`, port: 7_401 }, identity });
    const connect = endpoint.connect.bind(endpoint);
    endpoint.connect = (target, handler) => {
      dials.push(target);
      return Object.assign(connect(target, handler), { protocol: 'tcp' as const });
    };
    const parts = { endpoint, clock, random: new Prng(`over TCP ${at}`), logger: silentLogger };
    const channels = new ChannelPool((target) => new RpcChannel({ target, identity, ...parts }), clock);
    // A worker's registration holds this channel.
    if (at > 0) channels.acquire(DIRECTOR);
    const host = new GossipHost(identity.role, identity.id, { channels, ...parts });
    void host.node.join([DIRECTOR.address], { timeoutMs: 0 });
    hosts.push(host);
    await clock.advance(20);
  }
  await clock.advance(3_000);
  const probeCalls = (): number => hosts.reduce((sum, { node }) => sum + node.counters.lanes.probes, 0);
  return { clock, hosts, dials, probeCalls };
}

describe('gossip over TCP, with UDP open', () => {
  it('shares the channel to the director, and dials no worker as a director', async () => {
    const { clock, hosts, dials } = await startCluster(20);
    await clock.advance(60_000);
    const asDirector = dials.filter(({ role }) => role === 'director').map(({ address }) => address);
    expect(asDirector).to.deep.equal(hosts.slice(1).map(() => DIRECTOR.address));
  });

  it('resends nothing to members that it has not probed yet', async () => {
    const { clock, hosts, probeCalls } = await startCluster(20);
    const before = probeCalls();
    for (const { node } of hosts) node.setTags({ news: 'yes' });
    await clock.advance(5_000);
    expect(probeCalls()).to.equal(before);
  });

  it('stops probing over TCP while acks are late, and resumes when one is lost', async () => {
    const { clock, hosts } = await startCluster(2);
    const [busy, { node }] = [hosts[0]!, hosts[1]!];
    const before = node.counters.lanes.probes;
    for (let round = 0; round < 5; round += 1) {
      busy.pause();
      const { probes } = node.counters.core;
      await clock.runUntil(() => node.counters.core.probes > probes, 30_000);
      await clock.advance(node.options.probeTimeoutMs + 10);
      busy.resume();
      await clock.advance(10);
    }
    expect(node.counters.lanes.probes - before).to.equal(1);
    busy.pause();
    await clock.advance(3 * node.options.probeIntervalMs);
    expect(node.counters.lanes.probes - before).to.be.above(1);
  });

  it('resends nothing to a member whose acks were only late', async () => {
    const { clock, hosts, probeCalls } = await startCluster(4);
    const [busy, other] = [hosts[0]!, hosts[1]!];
    busy.pause();
    expect(await clock.runUntil(() => other.node.member(busy.id)?.missedProbes === 1, 30_000)).to.equal(true);
    busy.resume();
    await clock.advance(50);
    const before = probeCalls();
    other.node.setTags({ news: 'yes' });
    await clock.advance(5_000);
    expect(probeCalls()).to.equal(before);
  });
});
