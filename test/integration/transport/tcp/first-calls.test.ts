import type { Socket } from 'node:net';
import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { callOf, defineService, implement, serviceClient, unary } from '../../../../src/rpc/index.js';
import type { ServerCall } from '../../../../src/rpc/server/server-call.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { until } from '../quic/support.js';
import { closeTcpEndpoints, forward, tcpEndpoint, tcpServer } from './support.js';

const Probe = defineService('probe', { classOf: unary<string, string>() });

describe('the first calls over TCP', () => {
  let channel: RpcChannel;

  afterEach(async () => {
    await channel.close();
    await closeTcpEndpoints();
  });

  /** Connects through a proxy that stalls the handshake of the data link until `openDataLink`. */
  async function start(lanes?: number) {
    const parts = { clock: systemClock, random: systemRandom, logger: silentLogger };
    const received: string[] = [];
    const services = [
      implement(Probe, {
        classOf: (text, context) => {
          received.push(text);
          return (callOf(context) as ServerCall).trafficClass;
        },
      }),
    ];
    const far = await tcpEndpoint('worker', 'w1');
    const server = new RpcServer({ identity: far.identity, services, ...parts });
    far.listen((connection) => server.accept(connection));
    const stalled: Socket[] = [];
    const address = await tcpServer((socket, index) =>
      index === 0 ? forward(socket, far.address) : stalled.push(socket),
    );
    const endpoint = await tcpEndpoint('client', 'c1');
    channel = new RpcChannel({
      endpoint,
      identity: endpoint.identity,
      target: { address, role: 'worker' },
      lanes,
      ...parts,
    });
    const openDataLink = async (): Promise<void> => {
      await until('the data link', () => stalled.length === 1);
      forward(stalled[0]!, far.address);
    };
    return { probe: serviceClient(Probe, channel), received, stalled, openDataLink };
  }

  it('do not wait for the data link, which the second one opens', async () => {
    const { probe, stalled } = await start();
    expect(await probe.classOf('')).to.equal('data');
    expect(stalled).to.have.length(0);
    expect(await probe.classOf('')).to.equal('data');
    await until('the data link', () => stalled.length === 1);
  });

  for (const [what, inputs, early, lanes] of [
    ['all but four calls', [...'abcdef'], [...'abcd'], 4],
    ['a large call and those behind it', ['a', 'b'.repeat(20_000), 'c'], ['a'], 4],
    ['all calls of a single lane', ['a'], [], 1],
    ['all calls if the server accepts no further lane', ['a'], [], 63],
  ] as const) {
    it(`let a ping overtake ${what}`, async () => {
      const { probe, received, openDataLink } = await start(lanes);
      const calls = inputs.map((input) => probe.classOf(input));
      await Promise.all(calls.slice(0, early.length));
      await probe.classOf('ping', { priority: 'control' });
      expect(received).to.deep.equal([...early, 'ping']);
      await openDataLink();
      await Promise.all(calls);
    });
  }
});
