import { expect } from 'chai';
import { RpcError, silentLogger } from '../../../src/base/index.js';
import { askDirector } from '../../../src/director/members/director-search.js';
import { RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { ChannelPool, defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { MemoryNetWorld } from '../raft/net-world.js';

const S = defineService('s', { feed: serverStream<null, number>(), ask: unary<object, null>() });

describe('the connections to another director', () => {
  it('stay open, with their bulk transfers, when it rejects a request', async () => {
    const world = new MemoryNetWorld();
    const { clock, random } = world;
    const [a, b, bulkA, bulkB] = [
      await world.endpointOf('director', 'd1'),
      await world.endpointOf('director', 'd2'),
      await world.endpointOf('director', 'd1'),
      await world.endpointOf('director', 'd2'),
    ];
    let isOver = false;
    const service = implement(S, {
      async *feed() {
        yield 1;
        while (!isOver) await new Promise<void>((resolve) => void clock.setTimer(300, resolve));
        yield 2;
      },
      ask: () => {
        throw RpcError.of('NO_LEADER', 'the director is starting');
      },
    });
    const rpc = { clock, random, logger: silentLogger };
    const server = new RpcServer({
      ...rpc,
      identity: testIdentity('director', 'd2'),
      services: [service],
      bulkPort: () => bulkB.address.port,
    });
    for (const endpoint of [b, bulkB]) endpoint.listen((connection) => server.accept(connection));
    const channels = new ChannelPool(
      (target) =>
        new RpcChannel({ ...rpc, identity: testIdentity('director', 'd1'), endpoint: a, bulkEndpoint: bulkA, target }),
      clock,
    );
    const place = { address: b.address, id: testIdentity('director', 'd2').id };
    const lease = channels.acquire({ ...place, role: 'director' });
    const received: unknown[] = [];
    let failure: unknown;
    const reading = (async () => {
      const ref = { name: 's.feed', definition: S.methods.feed };
      try {
        for await (const n of lease.channel.serverStream(ref, null, { priority: 'bulk', timeoutMs: 0 }))
          received.push(n);
      } catch (error) {
        failure = error;
      }
    })();
    await world.until('the transfer to begin', () => received.length === 1);
    await world.pass(100);
    const asked = await world
      .run(askDirector(channels, place, { name: 's.ask', definition: S.methods.ask }, {}))
      .catch((error: RpcError) => error);
    expect((asked as RpcError).reason, 'd2 has answered').to.equal('NO_LEADER');
    isOver = true;
    await world.pass(1_000);
    await reading;
    expect(String(failure), 'the transfer goes on').to.equal('undefined');
    expect(received).to.deep.equal([1, 2]);
    await channels.close();
  });
});
