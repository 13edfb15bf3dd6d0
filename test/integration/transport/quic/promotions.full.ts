import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { type NodeRole, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/entries/transport.js';
import { defineService, implement, unary } from '../../../../src/index.js';
import type { TransportOptions } from '../../../../src/node/standalone.js';
import { methodRef } from '../../../../src/rpc/index.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { FRAGMENT } from '../../../../src/transport/quic/socket/fragments.js';
import { RawProxy } from './raw-peer.js';
import { closeEndpoints, endpoint, skipWithoutSegmentation } from './support.js';

const Echo = defineService('echo', { echo: unary<Buffer, Buffer>() });
const PARTS = { clock: systemClock, random: systemRandom, logger: silentLogger };
const TRANSPORT = { engine: 'matrixai', datagramBytesMax: 1_350 } as const;

interface Pair {
  readonly from?: NodeRole;
  readonly ofChannel?: { readonly lanes: number };
  readonly to?: NodeRole;
  readonly ofClient?: Partial<TransportOptions>;
  readonly ofServer?: Partial<TransportOptions>;
}

describe('a busy connection', () => {
  const input = randomBytes(10_000);
  let proxy: RawProxy;
  let channel: RpcChannel;

  before(skipWithoutSegmentation);

  afterEach(async () => {
    await channel.close();
    proxy.close();
    await closeEndpoints();
  });

  async function open({ from = 'client', to = 'worker', ofClient, ofServer, ofChannel }: Pair = {}) {
    const server = await endpoint(to, 'b', { transport: { ...TRANSPORT, ...ofServer } });
    const services = [implement(Echo, { echo: (bytes) => bytes })];
    const rpc = new RpcServer({ ...PARTS, identity: server.identity, services });
    server.listen((connection) => rpc.accept(connection));
    proxy = await RawProxy.open(server.address);
    const client = await endpoint(from, 'a', { transport: { ...TRANSPORT, ...ofClient } });
    const target = { address: proxy.address, role: to };
    channel = new RpcChannel({ ...PARTS, endpoint: client, identity: client.identity, target, ...ofChannel });
    await channel.ready(60_000);
    // The first connection counts as busy however slow this machine is.
    const [first] = client.connections();
    const seen = { checks: 0 };
    Object.defineProperty(first, 'transferredBytes', { get: () => ++seen.checks * 1e9 });
    return { client, server, seen };
  }

  async function callUntil(holds: () => boolean): Promise<void> {
    const call = async (): Promise<void> => {
      while (!holds()) {
        const reply = await channel.unary(methodRef(Echo, 'echo'), input, { timeoutMs: 60_000 });
        expect(input.equals(reply as Buffer)).to.equal(true);
      }
    };
    await Promise.all([call(), call()]);
  }

  it('from a client to a worker gets long packets in both directions, and no call fails', async () => {
    const { client, server } = await open();
    expect(channel.longPackets).to.equal(false);
    await callUntil(() => client.counters.fragmentsReceived > 0 && server.counters.fragmentsReceived > 0);
    expect(channel.longPackets).to.equal(true);
  });

  it('returns to ordinary packets behind a firewall that drops fragments, and no call fails', async () => {
    await open();
    proxy.toServer = (datagram) => (datagram[0] === FRAGMENT ? [] : [datagram]);
    proxy.toClient = proxy.toServer;
    await callUntil(() => channel.counters.connects === 3);
    await callUntil(() => !channel.longPackets);
  });

  const UNCHANGED: readonly Pair[] = [
    { ofClient: { longPackets: 'bulk' } },
    { ofServer: { longPackets: 'bulk' } },
    { ofClient: { datagramBytesMax: 'auto' } },
    { ofChannel: { lanes: 1 } },
    { from: 'director' },
    { from: 'worker', to: 'director' },
    { to: 'director', ofServer: { longPackets: 'all' } },
  ];
  for (const pair of UNCHANGED) {
    it(`keeps ordinary packets with ${JSON.stringify(pair)}`, async () => {
      const { client, server, seen } = await open(pair);
      await callUntil(() => seen.checks > 0);
      expect(channel.counters.rotations).to.equal(0);
      expect(client.counters.fragmentsSent + server.counters.fragmentsSent).to.equal(0);
    });
  }
});
