import { expect } from 'chai';
import { Prng, silentLogger } from '../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { defineService, implement, methodRef, unary } from '../../../src/rpc/index.js';
import {
  createMemoryNetwork,
  SimulatedClock,
  type TransportPair,
  testIdentity,
  transportContract,
} from '../../../src/testing/index.js';
import type { Connection, ConnectionHandler, Endpoint, Stream } from '../../../src/transport/index.js';

const STREAM = [
  'id',
  'trafficClass',
  'setClass',
  'setHandler',
  'out',
  'flush',
  'end',
  'reset',
  'stop',
  'pause',
  'resume',
  'isTurnOver',
  'putBack',
  'keep',
] as const;
const CONNECTION = [
  'initiator',
  'local',
  'remote',
  'state',
  'resumed',
  'earlyData',
  'peer',
  'heardMs',
  'rttMs',
  'unsentBytes',
  'close',
] as const;
const ENDPOINT = ['address', 'counters', 'trust', 'denyCertificates', 'setTicketKey', 'datagrams', 'close'] as const;

/** A view of `whole` with only these members. */
function only<T extends object, K extends keyof T>(whole: T, names: readonly K[]): Pick<T, K> {
  const view = {};
  for (const name of names) {
    const get = (): unknown => (typeof whole[name] === 'function' ? whole[name].bind(whole) : whole[name]);
    Object.defineProperty(view, name, { get, enumerable: true });
  }
  return view as Pick<T, K>;
}

/** An endpoint with only the required members. */
function minimalEndpoint(whole: Endpoint): Endpoint {
  const views = new WeakMap<Connection, Connection>();
  const streamOf = (stream: Stream): Stream => only(stream, STREAM);
  const connectionOf = (connection: Connection): Connection => {
    const openStream: Connection['openStream'] = (...args) => {
      const stream = connection.openStream(...args);
      return stream === undefined ? undefined : streamOf(stream);
    };
    const view = views.get(connection) ?? Object.assign(only(connection, CONNECTION), { openStream });
    views.set(connection, view);
    return view;
  };
  const wrap = (handler: ConnectionHandler): ConnectionHandler => ({
    onOpen: (connection) => handler.onOpen(connectionOf(connection)),
    onStream: (connection, stream) => handler.onStream(connectionOf(connection), streamOf(stream)),
    onClosed: (connection, reason) => handler.onClosed(connectionOf(connection), reason),
  });
  return {
    ...only(whole, ENDPOINT),
    listen: (accept) => whole.listen((connection) => wrap(accept(connectionOf(connection)))),
    connect: (target, handler) => connectionOf(whole.connect(target, wrap(handler))),
    connections: () => [...whole.connections()].map(connectionOf),
  };
}

function pairOn(clock: SimulatedClock): TransportPair & { readonly server: Endpoint; readonly client: Endpoint } {
  const limits = { streamsMax: 20, streamWindowBytes: 256 * 1024 };
  const network = createMemoryNetwork({ ...limits, clock, latencyMs: 1 });
  const [serverIdentity, clientIdentity] = [testIdentity('worker', 'w1'), testIdentity('client', 'c1')];
  const server = minimalEndpoint(network.createEndpoint({ identity: serverIdentity }));
  const client = minimalEndpoint(network.createEndpoint({ identity: clientIdentity }));
  return {
    server,
    client,
    serverIdentity,
    clientIdentity,
    ...limits,
    closedAddress: { host: '127.0.0.1', port: 9 },
    pass: () => clock.advance(1),
    nowMs: () => clock.nowMs(),
    close: async () => {
      await Promise.all([client.close(), server.close()]);
    },
  };
}

transportContract('an endpoint with only the required members', async () => pairOn(new SimulatedClock()));

describe('an endpoint with only the required members', () => {
  it('carries calls with small and large messages on one connection, also after a long silence', async () => {
    const clock = new SimulatedClock();
    const pair = pairOn(clock);
    const system = { clock, random: new Prng('custom endpoint'), logger: silentLogger };
    const Echo = defineService('echo', { echo: unary<Uint8Array, Uint8Array>() });
    const services = [implement(Echo, { echo: (bytes) => bytes })];
    const server = new RpcServer({ ...system, identity: pair.serverIdentity, services });
    pair.server.listen((connection) => server.accept(connection));
    const target = { address: pair.server.address, role: 'worker' } as const;
    const channel = new RpcChannel({ ...system, identity: pair.clientIdentity, endpoint: pair.client, target });
    for (const size of [10, 20_000, 2_000_000, 10]) {
      const sent = Buffer.alloc(size, 'abc');
      const reply = channel.unary(methodRef(Echo, 'echo'), sent);
      await clock.advance(20_000);
      expect(sent.equals((await reply) as Uint8Array), `${size} bytes`).to.equal(true);
    }
    expect(pair.client.counters.connectionsOpened).to.equal(1);
    await channel.close();
    server.close();
    await pair.close();
  });
});
