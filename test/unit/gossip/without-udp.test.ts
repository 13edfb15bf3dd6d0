import { expect } from 'chai';
import { Prng, silentLogger } from '../../../src/base/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../src/testing/index.js';
import { FallbackEndpoint } from '../../../src/transport/fallback/index.js';
import type { StartTcpProbe } from '../../../src/transport/fallback/tcp-probe.js';
import { GossipHost } from '../../integration/gossip/gossip-host.js';

const NODES = 8;

/** Starts members in virtual time, with a memory network for each protocol, and waits until they know each other. */
async function startCluster(isBlocked: (a: number, b: number) => boolean) {
  const clock = new SimulatedClock();
  const udp = createMemoryNetwork({ clock, latencyMs: 1, refusesUnusedPorts: false });
  const tcpNetwork = createMemoryNetwork({ clock, latencyMs: 1, earlyData: false });
  const addresses = Array.from({ length: NODES }, (_, at) => ({ host: `10.0.0.${at + 1}`, port: 7_401 }));
  const probe: StartTcpProbe = (_from, _to, done) => {
    const timer = clock.setTimer(4, done);
    return { isAccepted: true, cancel: () => timer.cancel() };
  };
  const hosts = addresses.map((address, at) => {
    for (const [other, to] of addresses.entries()) if (other < at && isBlocked(other, at)) udp.cut(address, to);
    const role = at === 0 ? 'director' : 'worker';
    const own = { address, identity: testIdentity(role, `n${at}`) };
    const tcp = tcpNetwork.createEndpoint(own);
    const connect = tcp.connect.bind(tcp);
    tcp.connect = (target, handler) => Object.assign(connect(target, handler), { protocol: 'tcp' as const });
    const endpoint = new FallbackEndpoint({ quic: udp.createEndpoint(own), tcp, probe, clock, logger: silentLogger });
    return new GossipHost(role, `n${at}`, { endpoint, clock, random: new Prng(`without UDP ${at}`) });
  });
  const failed: string[] = [];
  for (const { node } of hosts) {
    node.on('failed', ({ member }) => failed.push(member.id));
    void node.join([addresses[0]!], { timeoutMs: 0 });
  }
  expect(await clock.runUntil(() => hosts.every(({ node }) => node.liveCount === NODES), 60_000)).to.equal(true);
  await clock.advance(15_000);
  return { clock, hosts, failed };
}

for (const [where, isBlocked] of [
  ['between all members', () => true],
  ['between two halves', (a: number, b: number) => a % 2 !== b % 2],
  ['at one member', (_a: number, b: number) => b === NODES - 1],
] as const) {
  describe(`gossip without UDP ${where}`, () => {
    it('spreads updates within half a second, suspects nobody, and detects a crash', async () => {
      const { clock, hosts, failed } = await startCluster(isBlocked);
      const [last, others] = [hosts.at(-1)!, hosts.slice(0, -1)];
      let suspicions = 0;
      for (const { node } of hosts) node.on('suspected', () => (suspicions += 1));
      last.node.setTags({ news: 'yes' });
      const informed = (): number => others.filter(({ node }) => node.member(last.id)?.tags.news === 'yes').length;
      await clock.advance(500);
      // Gossip chooses its receivers at random, so it may miss one.
      expect(informed()).to.be.at.least(others.length - 1);
      await clock.advance(15_000);
      expect([informed(), suspicions, failed]).to.deep.equal([others.length, 0, []]);

      await last.kill();
      await clock.advance(15_000);
      expect(failed).to.deep.equal(others.map(() => last.id));
    });
  });
}
