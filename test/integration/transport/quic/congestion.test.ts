import { expect } from 'chai';
import type { NodeRole } from '../../../../src/base/index.js';
import type { QuicEndpointOptions } from '../../../../src/node/standalone.js';
import { UdpProxy } from '../../../../src/testing/index.js';
import type { Connection } from '../../../../src/transport/connection.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/endpoint.js';
import { longPathsOf } from '../../../../src/transport/quic/long-paths.js';
import type { CongestionControl } from '../../../../src/transport/quic/native.js';
import { closeEndpoints, connect, endpoint, listen, openStream, unstarvedClock, until, write } from './support.js';

describe('Congestion control on a long path', () => {
  const transport = { datagramBytesMax: 1_350, longPackets: 'off', handshakeTimeoutMs: 60_000 } as const;
  const BULK = { trafficClass: 'bulk' } as const;
  let proxy: UdpProxy | undefined;

  afterEach(async () => {
    await proxy?.close();
    await closeEndpoints();
  });

  /** Two endpoints with an RTT of 40 ms. Each has its own clock, so they share no knowledge of paths. */
  async function pair(from: NodeRole, to: NodeRole, options: Partial<QuicEndpointOptions> = {}, lossRate = 0) {
    const server = await endpoint(to, 'server', { transport, clock: unstarvedClock(), ...options });
    const client = await endpoint(from, 'client', { transport, clock: unstarvedClock(), ...options });
    const accepted = listen(server);
    const path = { delayMs: 20, lossRate };
    proxy = await UdpProxy.start({ target: server.address, path, seed: 1, hasExactDelays: false });
    const target = { address: proxy.address, earlyData: false };
    const dial = async (): Promise<Sides> => {
      const at = accepted.length;
      const dialed = await connect(client, server, target).open();
      await until('the server to accept', () => accepted[at] !== undefined);
      return [sideOf(client, dialed), sideOf(server, await accepted[at]!.open())];
    };
    return { client, server, dial };
  }

  const CASES: readonly (readonly [
    name: string,
    from: NodeRole,
    to: NodeRole,
    options: Partial<QuicEndpointOptions>,
    later: readonly [CongestionControl, CongestionControl],
    replacesFirst: readonly [boolean, boolean],
  ])[] = [
    ['between directors', 'director', 'director', {}, ['bbr', 'bbr'], [true, true]],
    ['at a bulk port', 'client', 'worker', BULK, ['bbr', 'bbr'], [true, true]],
    ["at a worker's main port", 'client', 'worker', {}, ['cubic', 'cubic'], [false, false]],
    ['from a worker to a director', 'worker', 'director', {}, ['cubic', 'bbr'], [false, false]],
    ['with the datagrams of loopback', 'director', 'director', { transport: {} }, ['cubic', 'cubic'], [false, false]],
    [
      'if the option names an algorithm',
      'director',
      'director',
      { transport: { ...transport, congestionControl: 'reno' } },
      ['reno', 'reno'],
      [false, false],
    ],
  ];
  for (const [name, from, to, options, later, replacesFirst] of CASES) {
    it(`is ${later.join(' and ')} ${name}`, async () => {
      const { dial } = await pair(from, to, options);
      const [first, second] = [await dial(), await dial()];
      expect(second.map(({ algorithm }) => algorithm)).to.deep.equal(later);
      expect(first.map(({ isReplaced }) => isReplaced())).to.deep.equal(replacesFirst);
      expect(second.map(({ isReplaced }) => isReplaced())).to.deep.equal([false, false]);
    });
  }

  it('returns to CUBIC when the path turns out to be short', async () => {
    const { server, dial } = await pair('worker', 'director');
    await dial();
    const [, accepted] = await dial();
    longPathsOf(server.clock).record('127.0.0.1', () => 1, server.clock.nowMs());
    expect(accepted.isReplaced()).to.equal(true);
    expect((await dial())[1].algorithm).to.equal('cubic');
  });

  it('grows the window of a download although 2 % of its datagrams are lost at random', async () => {
    const { dial } = await pair('client', 'worker', BULK, 0.02);
    await dial();
    const [, { connection }] = await dial();
    const { native } = connection;
    // After 30 losses, CUBIC's window has about 10 datagrams.
    const hasGrown = () => native!.stats().lost > 30 && native!.pathStats()!.cwnd > 50 * 1_350;
    write(openStream(connection), 'x'.repeat(20_000_000));
    await until('a window of 50 datagrams', hasGrown);
  });
});

type Sides = [dialed: ReturnType<typeof sideOf>, accepted: ReturnType<typeof sideOf>];

function sideOf(node: QuicEndpoint, opened: Connection) {
  const connection = opened as QuicConnection;
  const internals = node as unknown as {
    algorithms: WeakMap<Connection, CongestionControl>;
    housekeep(connection: Connection, nowMs: number): void;
  };
  /** Whether housekeeping asks for a replacement. */
  const isReplaced = (): boolean => {
    let isWornOut = false;
    connection.onWornOut = () => {
      isWornOut = true;
    };
    internals.housekeep(connection, node.clock.nowMs());
    return isWornOut;
  };
  return { connection, algorithm: internals.algorithms.get(connection), isReplaced };
}
