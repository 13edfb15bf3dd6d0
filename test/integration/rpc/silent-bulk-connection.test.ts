import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { MemoryWorld } from './world.js';

const Sink = defineService('sink', { put: unary<null, null>() });

describe('a call on a bulk connection that has been quiet', () => {
  for (const [name, cutPorts, expected] of [
    ['succeeds if the connection works', [], 'ok'],
    ['fails after `silenceMs` if only the main connection answers', ['bulk'], 'CONNECTION_LOST'],
    ['waits for a peer that is silent on both connections', ['main', 'bulk'], 'ok'],
  ] as const) {
    it(name, async () => {
      const world = new MemoryWorld();
      const { network, clock } = world;
      const identity = testIdentity('director', 'd1');
      const sockets = { main: network.createEndpoint({ identity }), bulk: network.createEndpoint({ identity }) };
      const slowly = () => new Promise<null>((resolve) => clock.setTimer(2 * SILENCE_MS, () => resolve(null)));
      const bulkPort = () => sockets.bulk.address.port;
      const server = world.serve(implement(Sink, { put: slowly }), { identity, bulkPort });
      for (const socket of Object.values(sockets)) socket.listen((connection) => server.accept(connection));
      const caller = testIdentity('client', 'caller');
      const endpoint = network.createEndpoint({ identity: caller });
      const target = { address: sockets.main.address, role: identity.role };
      const options = { endpoint, bulkEndpoint: endpoint, identity: caller, target, silenceMs: SILENCE_MS };
      const { put } = serviceClient(Sink, world.channel(options));
      const call = () => put(null, { priority: 'bulk', timeoutMs: 20_000 });
      await world.run(call());
      await clock.advance(1_500);
      for (const port of cutPorts) {
        const { address } = sockets[port];
        network.cut(endpoint.address, address);
        clock.setTimer(2 * SILENCE_MS, () => network.heal(endpoint.address, address));
      }
      const outcome = call().then(
        () => 'ok',
        (error: unknown) => RpcError.from(error).reason,
      );
      expect(await world.run(outcome)).to.equal(expected);
      expect(await world.run(call())).to.equal(null);
      await world.close();
    });
  }
});

describe('an idle bulk connection', () => {
  it('is not used after the main one was lost, because the peer may have restarted', async () => {
    const world = new MemoryWorld({ resets: false });
    const { network, clock } = world;
    const identity = testIdentity('director', 'd1');
    const main = network.createEndpoint({ identity });
    const bulk = network.createEndpoint({ identity });
    const server = world.serve(implement(Sink, { put: () => null }), { identity, bulkPort: () => bulk.address.port });
    for (const socket of [main, bulk]) socket.listen((connection) => server.accept(connection));
    const caller = testIdentity('client', 'caller');
    const endpoint = network.createEndpoint({ identity: caller });
    const target = { address: main.address, role: identity.role };
    const options = { endpoint, bulkEndpoint: endpoint, identity: caller, target, silenceMs: SILENCE_MS };
    const { put } = serviceClient(Sink, world.channel(options));
    const call = () => world.run(put(null, { priority: 'bulk', timeoutMs: SILENCE_MS / 2 }));
    await call();
    await clock.advance(100);

    for (const connection of [...main.connections()]) connection.close(0, 'the peer is stopping');
    bulk.vanish();
    const nextBulk = network.createEndpoint({ identity, address: bulk.address });
    nextBulk.listen((connection) => server.accept(connection));
    await clock.advance(500);
    expect(await call()).to.equal(null);
    expect([...nextBulk.connections()]).to.have.length(1);
    await world.close();
  });
});

const SILENCE_MS = 2_000;
