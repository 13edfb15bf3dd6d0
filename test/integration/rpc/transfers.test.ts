import { expect } from 'chai';
import { LIMITS, pause } from '../../../src/base/index.js';
import {
  type CallOptions,
  defineService,
  implement,
  type ServiceClient,
  serverStream,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { Connection, ConnectionHandler, Stream } from '../../../src/transport/index.js';
import { collect, failureOf, Gate, MemoryWorld } from './world.js';

const Files = defineService('files', {
  read: serverStream<number, Uint8Array>(),
});
const files = implement(Files, {
  read: async function* (count) {
    for (let i = 0; i < count; i += 1) yield new Uint8Array(LIMITS.transferBytes / 2);
  },
});

describe('a streaming call', () => {
  it('without a priority uses the bulk connection, and becomes bulk after carrying enough data', async () => {
    expect(await classesAfter(1)).to.deep.equal({ main: [], bulk: ['data'] });
    expect(await classesAfter(4)).to.deep.equal({ main: [], bulk: ['bulk'] });
  });

  it('with a priority keeps that priority', async () => {
    expect(await classesAfter(4, 'data')).to.deep.equal({ main: ['data'], bulk: [] });
    expect(await classesAfter(1, 'bulk')).to.deep.equal({ main: [], bulk: ['bulk'] });
  });
});

describe('an idle stream on the bulk connection', () => {
  const Feed = defineService('feed', { follow: serverStream<void, number>(), poke: unary<void, void>() });

  /** Starts a stream, lets `disturb` replace the main connection, and returns the stream's state a second later. */
  async function stateAfter(disturb: 'restart' | 'lost main connection'): Promise<unknown> {
    const world = new MemoryWorld();
    const gate = new Gate();
    const feed = implement(Feed, {
      poke: () => undefined,
      async *follow() {
        yield 1;
        await gate.promise;
      },
    });
    const identity = testIdentity('worker', 'w1');
    let bulk = world.network.createEndpoint({ identity });
    const rpc = world.serve(feed, { bulkPort: () => bulk.address.port });
    bulk.listen((connection) => rpc.accept(connection));
    const client = serviceClient(Feed, world.channel({ bulkEndpoint: world.clientEndpoint }));
    const replies = client.follow()[Symbol.asyncIterator]();
    await world.run(replies.next());
    let state: unknown = 'open';
    replies.next().catch(({ reason }) => {
      state = reason;
    });

    world.serverEndpoint.vanish();
    if (disturb === 'restart') {
      bulk.vanish();
      bulk = world.network.createEndpoint({ identity });
      bulk.listen((connection) => rpc.accept(connection));
    }
    const main = world.network.createEndpoint({ identity, address: world.serverEndpoint.address });
    main.listen((connection) => rpc.accept(connection));
    await world.run(failureOf(client.poke()));
    await world.run(client.poke(undefined, { waitForReady: true }), 2_000);
    await world.pass(1_000);
    const result = state;
    gate.open();
    await world.close();
    return result;
  }

  it('fails when the node has restarted with another bulk port, without waiting for the idle timeout', async () => {
    expect(await stateAfter('restart')).to.equal('CONNECTION_LOST');
  });

  it('continues when only the main connection was lost', async () => {
    expect(await stateAfter('lost main connection')).to.equal('open');
  });
});

describe('the default timeout of a call', () => {
  const Slow = defineService('slow', { size: unary<Uint8Array, number>() });
  const slow = implement(Slow, {
    size: async (bytes) => {
      await gate.promise;
      return bytes.length;
    },
  });
  let gate = new Gate();

  it('is that of bulk for a large message, and that of data otherwise', async () => {
    gate = new Gate();
    const world = new MemoryWorld();
    world.serve(slow);
    const classTimeoutsMs = { data: 1_000, bulk: 60_000 };
    const client = serviceClient(Slow, world.channel({ classTimeoutsMs, retry: { attemptsMax: 1 } }));
    const short = failureOf(client.size(new Uint8Array(10)));
    const long = client.size(new Uint8Array(LIMITS.transferBytes));
    const urgent = failureOf(client.size(new Uint8Array(LIMITS.transferBytes), { priority: 'data' }));
    for (const late of [short, urgent]) expect(await world.run(late)).to.include({ reason: 'DEADLINE' });
    await world.pass(30_000);
    gate.open();
    expect(await world.run(long)).to.equal(LIMITS.transferBytes);
    await world.close();
  });

  it('is that of bulk for a large message that would fit on a lane when packed', async () => {
    const Rows = defineService('rows', { count: unary<object[], number>() });
    const world = new MemoryWorld();
    world.serve(implement(Rows, { count: (rows) => pause(world.clock, 2_000).then(() => rows.length) }));
    const client = serviceClient(Rows, world.channel({ classTimeoutsMs: { data: 1_000, bulk: 60_000 } }));
    // Messages are packed only after the hello.
    expect(await world.run(failureOf(client.count([])))).to.include({ reason: 'DEADLINE' });
    expect(await world.run(client.count(Array(5_000).fill({ quantityOrdered: 1 })))).to.equal(5_000);
    await world.close();
  });
});

/** Makes a call with `count` replies, and returns the server-side classes of its stream, by connection. */
function classesAfter(count: number, priority?: 'data' | 'bulk'): Promise<Classes> {
  return classesOf(async (client, world) => {
    const replies = await world.run(collect(client.read(count, priority === undefined ? {} : { priority })));
    expect(replies).to.have.length(count);
  });
}

interface Classes {
  readonly main: string[];
  readonly bulk: string[];
}

/** Returns the server-side classes of the call streams that `use` has opened. */
async function classesOf(
  use: (client: ServiceClient<typeof Files.methods, CallOptions>, world: MemoryWorld) => Promise<void>,
): Promise<Classes> {
  const world = new MemoryWorld();
  const streams: { main: Stream[]; bulk: Stream[] } = { main: [], bulk: [] };
  const bulk = world.network.createEndpoint({ identity: testIdentity('worker', 'w1') });
  const rpc = world.serve(files, { bulkPort: () => bulk.address.port });
  const seen = (connection: Connection, into: Stream[]): ConnectionHandler => {
    const handler = rpc.accept(connection);
    return {
      onOpen: (opened) => handler.onOpen(opened),
      onClosed: (closed, reason) => handler.onClosed(closed, reason),
      onStream: (own, stream) => {
        into.push(stream);
        return handler.onStream(own, stream);
      },
    };
  };
  world.serverEndpoint.listen((connection) => seen(connection, streams.main));
  bulk.listen((connection) => seen(connection, streams.bulk));
  const channel = world.channel({ bulkEndpoint: world.clientEndpoint, lanes: 1 });
  await use(serviceClient(Files, channel), world);
  await world.close();
  await bulk.close();
  const calls = (of: readonly Stream[]): string[] => of.slice(LANES).map((stream) => stream.trafficClass);
  return { main: calls(streams.main), bulk: calls(streams.bulk) };
}

/** The control lane and one data lane, which every connection begins with. */
const LANES = 2;
