import { expect } from 'chai';
import { defineService, implement, serverStream, serviceClient, unary } from '../../../src/rpc/index.js';
import { closeEndpoints, endpoint } from '../transport/quic/support.js';
import { withoutCredit } from './earlier-peers.js';
import { QuicWorld } from './world.js';

const Feeds = defineService('feeds', { feed: serverStream<null, Buffer>(), echo: unary<number, number>() });
const reasons: string[] = [];
const feeds = implement(Feeds, {
  async *feed(_input, { signal }) {
    signal.addEventListener('abort', () => reasons.push(signal.reason.reason));
    for (;;) yield Buffer.alloc(50_000);
  },
  echo: (input) => input,
});

/** A worker with feeds and a client, whose windows are soon exhausted. */
async function feedWorld(): Promise<QuicWorld> {
  const transport = { connectionWindowBytes: 2 ** 20, streamWindowBytes: 2 ** 18 };
  const world = new QuicWorld(
    await endpoint('worker', 'w1', { transport }),
    await endpoint('client', 'c1', { transport }),
  );
  world.serve(feeds);
  return world;
}

describe('streams that nobody reads, from a server without credit or PAUSE', () => {
  withoutCredit([]);
  afterEach(closeEndpoints);

  it('do not block the replies of other calls, regardless of their number', async () => {
    const world = await feedWorld();
    const channel = world.channel();
    const client = serviceClient(Feeds, channel);
    const open: AsyncIterator<Buffer>[] = [];
    for (let at = 0; at < 12; at += 1) {
      const feed = client.feed(null)[Symbol.asyncIterator]();
      await feed.next();
      open.push(feed);
      // The next calls use another connection before the window of this one is exhausted.
      await world.until('another connection', () => channel.counters.connects === at + 2);
      expect(await client.echo(at)).to.equal(at);
    }
    // The old connections still deliver the remaining data of their streams.
    const read = async (feed: AsyncIterator<Buffer>): Promise<void> => {
      for (let at = 0; at < 20; at += 1) expect((await feed.next()).done).to.equal(false);
    };
    await Promise.all(open.map(read));
    await world.close();
  });

  it('notify their handlers that the caller has left, even for the last call of an old connection', async () => {
    const world = await feedWorld();
    const channel = world.channel();
    const feed = serviceClient(Feeds, channel).feed(null)[Symbol.asyncIterator]();
    await feed.next();
    await world.until('another connection', () => channel.counters.connects === 2);
    reasons.length = 0;
    await feed.return?.();
    await world.until('the end of the handler', () => reasons.length > 0);
    expect(reasons).to.deep.equal(['CANCELLED_BY_CALLER']);
    await world.close();
  });
});
