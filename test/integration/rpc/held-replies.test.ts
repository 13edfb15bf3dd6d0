import { expect } from 'chai';
import { CLOSE_CODES, LIMITS } from '../../../src/base/index.js';
import type { ChannelOptions } from '../../../src/node/standalone.js';
import { defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { FRAME, STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { Connection, Endpoint } from '../../../src/transport/index.js';
import type { MemoryConnection } from '../../../src/transport/memory/connection.js';
import { BufferBudget } from '../../../src/transport/quic/buffer-budget.js';
import { endpoint as quicEndpoint } from '../transport/quic/support.js';
import { framesOf, hello, preamble, RawClient, request } from './raw-peer.js';
import { failureOf, MemoryWorld, onBothTransports, type World } from './world.js';

const Files = defineService('files', { read: unary<number, Uint8Array>(), store: unary<Uint8Array, number>() });
const LONG = 3_000_000;
/** With a priority, the channel does not move later calls to the bulk connection. */
const ON_LANE = { priority: 'data' } as const;

onBothTransports('a long reply to a call on a lane', (current) => {
  let node: Node;
  beforeEach(async () => {
    node = await Node.start(current());
  });
  afterEach(() => node.close());

  it('arrives whole, with its headers, and is freed afterwards', async () => {
    let headers: unknown;
    const reply = await node.world.run(node.client().read(LONG, { onHeaders: (got) => (headers = got) }));
    expect(contentOf(LONG).equals(reply)).to.equal(true);
    expect(headers).to.deep.equal({ size: String(LONG) });
    await node.world.until('the release', () => node.heldBytes === 0);
    expect(node).to.include({ runs: 1, holds: 1 });
  });

  it('arrives for each of many calls at once', async () => {
    const client = node.client();
    const sizes = Array.from({ length: 100 }, (_, at) => 70_000 + at);
    const replies = await node.world.run(Promise.all(sizes.map((size) => client.read(size, ON_LANE))));
    expect(replies.map(({ length }) => length)).to.deep.equal(sizes);
    await node.world.until('the release', () => node.heldBytes === 0);
  });

  it('arrives when the bulk connection ends halfway, and the handler runs once', async () => {
    node.onFetch = (connection) => connection.close(CLOSE_CODES.INTERNAL, 'a test');
    expect(contentOf(LONG).equals(await node.world.run(node.client().read(LONG)))).to.equal(true);
    expect(node).to.include({ runs: 1, onMain: 1, heldBytes: 0 });
  });
});

describe('a held reply', () => {
  let world: MemoryWorld;
  let node: Node;
  beforeEach(async () => {
    world = new MemoryWorld();
    node = await Node.start(world);
  });
  afterEach(async () => {
    await node.close();
    await world.close();
  });
  const blockBulk = (): void => world.network.cut(world.clientEndpoint.address, node.bulk.address);
  const timeOf = async (work: Promise<unknown>): Promise<number> => {
    const startMs = world.clock.nowMs();
    await world.run(work);
    return world.clock.nowMs() - startMs;
  };

  it('uses the bulk connection alone, also when more wait than are fetched at once', async () => {
    const client = node.client();
    await world.run(Promise.all(Array.from({ length: 40 }, (_, at) => client.read(at === 0 ? LONG : 70_000))));
    await world.pass(2 * LIMITS.heldReplyMsMax);
    expect(node).to.include({ runs: 40, fetches: 40, onMain: 0, heldBytes: 0 });
  });

  it('comes over the main connection when the bulk port is blocked, and only the first one waits', async () => {
    blockBulk();
    const client = node.client();
    expect(await timeOf(client.read(100_000))).to.be.within(250, 500);
    for (let i = 0; i < 2; i += 1) expect(await timeOf(client.read(100_000))).to.be.below(50);
    expect(node).to.include({ runs: 3, onMain: 3, heldBytes: 0 });
  });

  it('comes over the main connection when the bulk connection falls silent', async () => {
    node.onFetch = blockBulk;
    expect(await timeOf(node.client().read(LONG))).to.be.below(2_000);
    expect(node).to.include({ runs: 1, fetches: 1, onMain: 1, heldBytes: 0 });
  });

  it('does not wait again and again for a bulk connection that has fallen silent', async () => {
    const client = node.client();
    await world.run(client.read(100_000, ON_LANE));
    await world.pass(100);
    blockBulk();
    for (let i = 0; i < 2; i += 1) await world.run(client.read(100_000, ON_LANE));
    expect(await timeOf(client.read(100_000, ON_LANE))).to.be.below(50);
  });

  it('does not exist for a client without a bulk endpoint, nor without memory, nor beyond the limit', async () => {
    expect(await world.run(node.client({ bulkEndpoint: undefined }).read(LONG))).to.have.length(LONG);
    node.hasMemory = false;
    expect(await world.run(node.client().read(LONG))).to.have.length(LONG);
    expect(node).to.include({ holds: 0, onMain: 2 });
    node.hasMemory = true;
    const { raw, lane } = await hold();
    for (let id = 2; id < 36; id += 1) raw.send(lane, request('files.read', id, LONG));
    await world.until('a reply that is not held', () => node.onMain > 2);
    expect(node.heldBytes).to.be.within(LIMITS.heldRepliesBytesMax - LONG, LIMITS.heldRepliesBytesMax);
  });

  for (const ending of ['CANCELLED_BY_CALLER', 'DEADLINE', 'CLOSED'] as const) {
    it(`is freed when its call ends with ${ending}`, async () => {
      blockBulk();
      const channel = world.channel({ bulkEndpoint: world.clientEndpoint });
      const abort = new AbortController();
      const options = { signal: abort.signal, timeoutMs: ending === 'DEADLINE' ? 100 : 60_000 };
      const failure = failureOf(serviceClient(Files, channel).read(LONG, options));
      await world.until('the reply to be held', () => node.heldBytes > 0);
      await world.pass(10);
      if (ending === 'CANCELLED_BY_CALLER') abort.abort();
      if (ending === 'CLOSED') await channel.close();
      expect(await world.run(failure)).to.include({ reason: ending, maybeExecuted: true });
      await world.pass(1_000);
      expect(node).to.include({ heldBytes: 0, onMain: 0 });
      expect(channel.inFlight).to.equal(0);
    });
  }

  it('is freed when the cancellation of its call has overtaken the request', async () => {
    const client = node.client();
    await world.run(client.read(1));
    // As if the packet with the request were lost, and sent again.
    const lanes = [...(node.main as MemoryConnection).streams.values()].filter(({ id }) => id !== 0);
    for (const lane of lanes) lane.pause();
    const abort = new AbortController();
    const failure = failureOf(client.read(LONG, { signal: abort.signal }));
    await world.pass(10);
    abort.abort();
    await world.run(failure);
    await world.pass(10);
    expect(node).to.include({ runs: 1 });
    for (const lane of lanes) lane.resume();
    await world.pass(100);
    expect(node).to.include({ runs: 2, holds: 1, heldBytes: 0, fetches: 0, onMain: 0 });
  });

  describe('of a client that never fetches', () => {
    let other: ReturnType<Node['client']>;
    beforeEach(async () => {
      // Messages may take 3 MB of this, and held replies 750 KB.
      node.budget = new BufferBudget(4_000_000);
      const identity = testIdentity('client', 'c2');
      const endpoint = world.network.createEndpoint({ identity });
      other = node.client({ identity, endpoint, bulkEndpoint: endpoint });
      const { raw, lane } = await hold();
      for (let id = 2; id <= 10; id += 1) raw.send(lane, request('files.read', id, 100_000));
      await world.until('all replies', () => node.runs === 10);
    });

    it('leaves memory for those of others', async () => {
      expect(await world.run(other.read(100_000))).to.have.length(100_000);
      expect(node).to.include({ fetches: 1 });
    });

    it('is sent on the connection of its call when a request needs its memory, and no more of them than that', async () => {
      const { onMain } = node;
      expect(await world.run(other.store(Buffer.alloc(2_750_000)))).to.equal(2_750_000);
      expect(node.onMain).to.equal(onMain + 2);
    });
  });

  it('stays on the bulk connection while it is being fetched, although another request is refused for lack of memory', async () => {
    node.budget = new BufferBudget(4_000_000);
    await fetchAs('c1', (await hold()).token);
    expect(node.heldBytes).to.be.above(0);
    const failure = failureOf(node.client().store(Buffer.alloc(3_500_000), { timeoutMs: 500 }));
    expect(await world.run(failure)).to.include({ reason: 'OVERLOADED' });
    expect(node).to.include({ onMain: 0 });
  });

  it('is sent on the connection of its call when nobody fetches it', async () => {
    await hold();
    await world.pass(LIMITS.heldReplyMsMax + 10);
    expect(node).to.include({ heldBytes: 0, onMain: 1 });
  });

  it('is sent there at once when the server drains', async () => {
    await hold();
    world.rpc.startDraining();
    expect(node).to.include({ heldBytes: 0, onMain: 1 });
  });

  it('keeps a draining server waiting while it is being fetched', async () => {
    const { token } = await hold();
    await fetchAs('c1', token);
    world.rpc.startDraining();
    expect(await timeOf(world.rpc.linger(10, world.clock.nowMs() + 3_000))).to.be.at.least(3_000);
  });

  it('is given once, to the certificate of its call, for its token', async () => {
    const { token } = await hold();
    expect(await fetchAs('c2', token)).to.deep.equal([]);
    expect(await fetchAs('c1', Buffer.alloc(16))).to.deep.equal([]);
    expect(await fetchAs('c1', token.subarray(1))).to.deep.equal([]);
    expect(await fetchAs('c1', token)).to.deep.equal([FRAME.REPLY]);
    expect(await fetchAs('c1', token)).to.deep.equal([]);
  });

  /** Makes a call whose reply is held, and does not fetch it. */
  async function hold() {
    const raw = await RawClient.connect(world);
    raw.send(raw.control, preamble(STREAM_KIND.CONTROL_LANE, 0), hello({ features: ['fetch'] }));
    const lane = raw.lane();
    raw.send(lane, request('files.read', 1, 100_000));
    await world.until('the token', () => lane.sizeBytes > 0);
    const [held] = framesOf(lane.data);
    expect(held).to.include({ type: FRAME.HELD, callId: 1 });
    return { raw, lane, token: held!.body };
  }

  /** Returns the types of the frames that a client gets for a token. */
  async function fetchAs(id: string, token: Buffer): Promise<number[]> {
    const clientEndpoint = world.network.createEndpoint({ identity: testIdentity('client', id) });
    const target = { ...world.target, address: node.bulk.address };
    const raw = await RawClient.greet({ clientEndpoint, target, until: (...what) => world.until(...what) }, { id });
    const stream = raw.open();
    raw.send(stream, preamble(STREAM_KIND.FETCH, 2), token);
    stream.stream.end();
    await world.pass(100);
    await clientEndpoint.close();
    return framesOf(stream.data).map(({ type }) => type);
  }
});

/** A server with a bulk endpoint, which counts what happens to its replies. */
class Node {
  readonly world: World;
  readonly bulk: Endpoint;
  runs = 0;
  holds = 0;
  heldBytes = 0;
  hasMemory = true;
  budget: BufferBudget | undefined;
  /** The newest main connection. */
  main: Connection | undefined;
  /** Streams for replies on the main connection, and for fetches on the bulk connection. */
  onMain = 0;
  fetches = 0;
  /** Called when the server has begun to answer a fetch. */
  onFetch: (connection: Connection) => void = () => undefined;

  static async start(world: World): Promise<Node> {
    const bulk =
      world instanceof MemoryWorld
        ? world.network.createEndpoint({ identity: testIdentity('worker', 'w1') })
        : await quicEndpoint('worker', 'w1');
    return new Node(world, bulk);
  }

  private constructor(world: World, bulk: Endpoint) {
    this.world = world;
    this.bulk = bulk;
    const files = implement(Files, {
      read: (size, context) => {
        this.runs += 1;
        context.setHeader('size', String(size));
        return contentOf(size);
      },
      store: ({ length }) => length,
    });
    const requestMemory = {
      take: (peer: string, bytes: number, isOptional?: boolean) => {
        if (!this.hasMemory || this.budget?.take(peer, bytes, isOptional) === false) return false;
        this.holds += 1;
        this.heldBytes += bytes;
        return true;
      },
      give: (peer: string, bytes: number) => {
        this.budget?.give(peer, bytes);
        this.heldBytes -= bytes;
      },
    };
    const onAccept = (connection: Connection): void => {
      this.main = connection;
      const openStream = connection.openStream.bind(connection);
      connection.openStream = (...wanted) => {
        this.onMain += 1;
        return openStream(...wanted);
      };
    };
    const server = world.serve(files, { bulkPort: () => bulk.address.port, requestMemory, onAccept });
    let latest: Connection;
    bulk.listen((connection) => {
      latest = connection;
      return server.accept(connection);
    });
    const claim = server.heldReplies.claim.bind(server.heldReplies);
    server.heldReplies.claim = (...wanted) => {
      this.fetches += 1;
      queueMicrotask(() => this.onFetch(latest));
      return claim(...wanted);
    };
  }

  client(options: Partial<ChannelOptions> = {}) {
    return serviceClient(Files, this.world.channel({ bulkEndpoint: this.world.clientEndpoint, ...options }));
  }

  async close(): Promise<void> {
    await this.bulk.close();
  }
}

function contentOf(size: number): Buffer {
  return Buffer.alloc(size, 'no power of two');
}
