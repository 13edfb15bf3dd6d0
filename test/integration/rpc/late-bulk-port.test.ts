import { expect } from 'chai';
import { defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { MemoryWorld } from './world.js';

const Sink = defineService('sink', { put: unary<null, null>() });

describe('a bulk call to a director whose bulk port answers late', () => {
  for (const [role, silentMs, expected] of [
    ['director', 1_000, 'bulk'],
    ['director', 3_000, 'main'],
    ['client', 1_000, 'main'],
  ] as const) {
    it(`uses the ${expected} connection if a ${role} makes it and the port is silent for ${silentMs} ms`, async () => {
      const world = new MemoryWorld();
      const { network, clock } = world;
      const identity = testIdentity('director', 'd1');
      const [main, bulk] = [network.createEndpoint({ identity }), network.createEndpoint({ identity })];
      const server = world.serve(implement(Sink, { put: () => null }), { identity, bulkPort: () => bulk.address.port });
      for (const socket of [main, bulk]) socket.listen((connection) => server.accept(connection));
      const caller = testIdentity(role, 'caller');
      const endpoint = network.createEndpoint({ identity: caller });
      network.cut(endpoint.address, bulk.address);
      clock.setTimer(silentMs, () => network.heal(endpoint.address, bulk.address));
      const target = { address: main.address, role: identity.role };
      const { put } = serviceClient(
        Sink,
        world.channel({ endpoint, bulkEndpoint: endpoint, identity: caller, target }),
      );
      let port: number | undefined;
      await world.run(put(null, { priority: 'bulk', onCarrier: ({ remote }) => (port = remote?.port) }));
      expect(port).to.equal({ main, bulk }[expected].address.port);
      await world.close();
    });
  }
});
