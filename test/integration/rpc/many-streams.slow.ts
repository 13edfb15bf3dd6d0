import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import { defineService, implement, serverStream, serviceClient } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { Connection, ConnectionHandler, Endpoint, TrafficClass } from '../../../src/transport/index.js';
import { collect, Gate, MemoryWorld } from './world.js';

const Feeds = defineService('feeds', { short: serverStream<null, number>(), long: serverStream<null, number>() });
/** From this id on, quiche 0.18 can stall a stream past 1 GiB. */
const LONG_ID = 16_384;
const LATENCY_MS = 25;

describe('a connection that carries thousands of streams', () => {
  let world: MemoryWorld;
  const limits = { ...LIMITS };

  afterEach(() => {
    Object.assign(LIMITS, limits);
    return world.close();
  });

  function setUp(priority: TrafficClass) {
    world = new MemoryWorld({ latencyMs: LATENCY_MS, streamsMax: 10_000 });
    let gate = new Gate();
    const identity = testIdentity('worker', 'w1');
    const [main, bulk] = [world.network.createEndpoint({ identity }), world.network.createEndpoint({ identity })];
    const feeds = implement(Feeds, {
      async *short() {
        yield 1;
      },
      async *long() {
        await gate.promise;
        yield 2;
      },
    });
    const server = world.serve(feeds, { bulkPort: () => bulk.address.port, limits: { serverStreamsMax: 20_000 } });
    const seen = { highestId: 0, accepts: true };
    const accept = (accepted: Connection): ConnectionHandler => {
      const handler = server.accept(accepted);
      const isRejected = !seen.accepts;
      return {
        onOpen: (connection) => (isRejected ? connection.close(0, 'no more connections') : handler.onOpen(connection)),
        onClosed: (connection, reason) => handler.onClosed(connection, reason),
        onStream: (connection, stream) => {
          seen.highestId = Math.max(seen.highestId, stream.id);
          return handler.onStream(connection, stream);
        },
      };
    };
    for (const socket of [main, bulk]) socket.listen(accept);
    const target = { address: main.address, role: identity.role };
    const client = serviceClient(Feeds, world.channel({ bulkEndpoint: world.clientEndpoint, target }));
    const long: Promise<number[]>[] = [];
    const openLong = (): void => void long.push(collect(client.long(null, { priority })));
    openLong();
    const short = (): Promise<number[]> => collect(client.short(null, { priority }));
    /** Opens streams at the same moment, and returns how long they take. */
    const burst = async (count: number): Promise<number> => {
      const startMs = world.clock.nowMs();
      const replies = await world.run(Promise.all(Array.from({ length: count }, short)));
      expect(replies.flat()).to.have.length(count);
      return world.clock.nowMs() - startMs;
    };
    const finishLong = async (): Promise<void> => {
      gate.open();
      for (const replies of long.splice(0)) expect(await world.run(replies)).to.deep.equal([2]);
      gate = new Gate();
    };
    const socket: Endpoint & { connections(): Iterable<Connection> } = priority === 'bulk' ? bulk : main;
    return { seen, burst, openLong, finishLong, connections: () => [...socket.connections()].length };
  }

  for (const priority of ['data', 'bulk'] as const) {
    it(`is replaced without delaying ${priority} streams, and closed after its last one`, async () => {
      const { seen, burst, finishLong, connections } = setUp(priority);
      await burst(LIMITS.quicStreamsToReplace - 100);
      expect(connections()).to.equal(1);
      for (let round = 0; round < 8; round += 1) expect(await burst(200)).to.be.below(3 * LATENCY_MS);
      expect(seen.highestId).to.be.below(LONG_ID);
      expect(connections()).to.equal(2);
      await finishLong();
      await world.until('the old connection to close', () => connections() === 1);
    });

    it(`lets ${priority} streams wait for its replacement instead of giving them a long id`, async () => {
      const { seen, burst, finishLong } = setUp(priority);
      await burst(8_500);
      expect(seen.highestId).to.be.below(LONG_ID);
      await finishLong();
    });

    it(`is not replaced while long-lived ${priority} streams keep too many others open`, async () => {
      Object.assign(LIMITS, { quicStreamsToReplace: 10, quicStreamsSpare: 5, retiredConnectionsMax: 3 });
      const { burst, openLong, finishLong, connections } = setUp(priority);
      for (let round = 0; round < 10; round += 1) {
        openLong();
        await burst(10);
      }
      expect(connections()).to.equal(4);
      await finishLong();
      await world.until('the old connections to close', () => connections() === 1);
      openLong();
      await burst(1);
      await world.until('a replacement', () => connections() === 2);
      await finishLong();
    });

    it(`loses no ${priority} stream if the peer rejects its replacement`, async () => {
      const { seen, burst, finishLong } = setUp(priority);
      await burst(1);
      seen.accepts = false;
      await burst(4_200);
      await finishLong();
    });
  }

  it('keeps a retired bulk connection open for a stream that begins after its last one has ended', async () => {
    const { burst, finishLong, connections } = setUp('bulk');
    await finishLong();
    await burst(LIMITS.quicStreamsToReplace - 1);
    for (let round = 0; round < 5; round += 1) expect(await burst(1)).to.be.below(3 * LATENCY_MS);
    await world.until('the old connection to close', () => connections() === 1);
  });
});
