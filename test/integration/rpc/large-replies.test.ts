import { expect } from 'chai';
import { pause } from '../../../src/base/index.js';
import { defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { FRAME, STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { decodeMessage } from '../../../src/rpc/wire/message.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { Endpoint } from '../../../src/transport/index.js';
import { framesOf, hello, preamble, RawClient, request } from './raw-peer.js';
import { MemoryWorld, onBothTransports } from './world.js';

const Files = defineService('files', {
  read: unary<number, Uint8Array>(),
  peek: unary<number, Uint8Array>(),
  list: unary<number, object[]>(),
});
const files = implement(Files, {
  read: (size, context) => {
    context.setHeader('size', String(size));
    return contentOf(size);
  },
  peek: contentOf,
  list: (count, context) => {
    context.setHeader('count', String(count));
    return Array(count).fill({ numberOfHardLinks: 1 });
  },
});
const LARGE = 100_000;

onBothTransports('a large reply to a call on a lane', (world) => {
  beforeEach(() => void world().serve(files));

  it('arrives intact, with its headers', async () => {
    let headers: unknown;
    const client = serviceClient(Files, world().channel());
    const reply = await world().run(client.read(3_000_000, { onHeaders: (got) => (headers = got) }));
    expect(contentOf(3_000_000).equals(reply)).to.equal(true);
    expect(headers).to.deep.equal({ size: '3000000' });
  });

  it('arrives for each of many concurrent calls', async () => {
    const client = serviceClient(Files, world().channel());
    const sizes = Array.from({ length: 100 }, (_, at) => 70_000 + at);
    const replies = await world().run(Promise.all(sizes.map((size) => client.read(size))));
    expect(replies.map(({ length }) => length)).to.deep.equal(sizes);
  });
});

describe('large replies of a server with a bulk port', () => {
  let world: MemoryWorld;
  let bulk: Endpoint;
  let client: ReturnType<typeof connect>;
  const connect = () => serviceClient(Files, world.channel({ bulkEndpoint: world.clientEndpoint }));

  beforeEach(() => {
    world = new MemoryWorld();
    bulk = world.network.createEndpoint({ identity: testIdentity('worker', 'w1') });
    const server = world.serve(files, { bulkPort: () => bulk.address.port });
    bulk.listen((connection) => server.accept(connection));
    client = connect();
  });
  afterEach(async () => {
    await bulk.close();
    await world.close();
  });

  /** Makes sequential calls. Returns `b` for each that used the bulk connection, and `m` for the others. */
  async function routes(
    sizes: readonly number[],
    read: (typeof client)['read' | 'list'] = client.read,
    priority?: 'data',
  ): Promise<string> {
    let taken = '';
    for (const size of sizes) {
      let port: number | undefined;
      const reply = read(size, { priority, onCarrier: ({ remote }) => (port = remote?.port) });
      expect(await world.run<unknown>(reply, 50)).to.have.length(size);
      taken += port === bulk.address.port ? 'b' : 'm';
      await world.pass(20);
    }
    return taken;
  }

  it('send the next 16 calls of their method over the bulk connection', async () => {
    expect(await routes([10, LARGE, ...Array(18).fill(10)])).to.equal(`mm${'b'.repeat(16)}mm`);
  });

  it('keep a method there while they alternate with small ones', async () => {
    expect(await routes(Array(20).fill([LARGE, 10]).flat())).to.equal(`m${'b'.repeat(39)}`);
  });

  it('include those that would fit on a lane when packed', async () => {
    expect(await routes([10, ...Array(20).fill(5_000)], client.list)).to.equal(`mm${'b'.repeat(19)}`);
  });

  it('move neither other methods nor calls with a priority', async () => {
    await routes([LARGE]);
    expect(await routes([10], client.peek)).to.equal('m');
    expect(await routes([10], client.read, 'data')).to.equal('m');
    expect(await routes([10])).to.equal('b');
  });

  it('keep the slots, deadline and metrics of the data class for diverted calls', async () => {
    const Slow = defineService('slow', { read: unary<{ size: number; ms: number }, Uint8Array>() });
    const slow = implement(Slow, { read: ({ size, ms }) => pause(world.clock, ms).then(() => contentOf(size)) });
    await bulk.close();
    await world.close();
    world = new MemoryWorld();
    bulk = world.network.createEndpoint({ identity: testIdentity('worker', 'w1') });
    const server = world.serve(slow, { bulkPort: () => bulk.address.port, limits: { classCallsMax: { bulk: 2 } } });
    bulk.listen((connection) => server.accept(connection));
    const channel = world.channel({
      bulkEndpoint: world.clientEndpoint,
      timeoutMs: 300,
      classTimeoutsMs: { bulk: 9_000 },
    });
    const { read } = serviceClient(Slow, channel);
    await world.run(read({ size: LARGE, ms: 0 }));
    await world.pass(50);
    const ports = new Map<number, number | undefined>();
    const calls = Array.from({ length: 15 }, (_, at) =>
      read({ size: 10, ms: 100 }, { onCarrier: ({ remote }) => ports.set(at, remote?.port) }),
    );
    expect(await world.run(Promise.all(calls))).to.have.length(15);
    expect(new Set(ports.values())).to.deep.equal(new Set([bulk.address.port]));
    expect(channel.counters.retries).to.equal(0);
    expect(channel.latencyEwmaMs).to.be.above(40);
    const late = await world.run(read({ size: 10, ms: 1_000 }).catch((error) => error));
    expect(late).to.include({ reason: 'DEADLINE' });
  });

  it('make no call wait for a bulk port that is blocked', async () => {
    world.network.cut(world.clientEndpoint.address, bulk.address);
    expect(await routes([LARGE, LARGE, 10, LARGE])).to.equal('mmmm');
  });

  it('reach a client that offers the reserved feature `fetch` on a reply stream', async () => {
    const raw = await RawClient.connect(world);
    raw.send(raw.control, preamble(STREAM_KIND.CONTROL_LANE, 0), hello({ features: ['heartbeat', 'fetch'] }));
    raw.send(raw.lane(), request('files.peek', 1, LARGE));
    await world.until('the reply', () => (raw.handler.streams[0]?.sizeBytes ?? 0) > LARGE);
    expect(framesOf(raw.handler.streams[0]!.data.subarray(2))[0]).to.include({ type: FRAME.REPLY, callId: 1 });
    const { body } = framesOf(raw.control.data)[0]!;
    expect(decodeMessage(body, 0, body.length)).to.deep.include({ features: ['heartbeat'] });
  });
});

function contentOf(size: number): Buffer {
  return Buffer.alloc(size, 'no power of two');
}
