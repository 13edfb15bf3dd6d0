import { expect } from 'chai';
import type { RpcError } from '../../../src/base/index.js';
import { bidiStream, defineService, encodeMessage, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { compressMessage } from '../../../src/rpc/messages/payload.js';
import type { Connection } from '../../../src/transport/index.js';
import { collect, onBothTransports } from './world.js';

const Texts = defineService('texts', {
  echo: unary<string, string>(),
  chat: bidiStream<string, string>(),
  plainChat: bidiStream<string, string>({ compressible: false }),
});

onBothTransports('compression', (world) => {
  const text = 'a text that repeats itself, '.repeat(20_000);

  /** Counts the bytes that the client's endpoint sends. */
  function sentBytes(): number {
    return world().clientEndpoint.counters.bytesSent;
  }

  function serve(compression?: object): Connection[] {
    const accepted: Connection[] = [];
    world().serve(
      implement(Texts, {
        echo: (input) => input,
        async *chat(lines) {
          for await (const line of lines) yield line;
        },
        async *plainChat(lines) {
          for await (const line of lines) yield line;
        },
      }),
      { compression, onAccept: (connection) => accepted.push(connection) },
    );
    return accepted;
  }

  for (const algorithm of ['gzip', 'deflate-raw'] as const) {
    it(`shrinks requests, replies and stream messages losslessly with ${algorithm}`, async () => {
      serve({ algorithm, aboveBytes: 1_000 });
      const channel = world().channel({ compression: { algorithm } });
      const client = serviceClient(Texts, channel);
      await world().run(client.echo('hello'));
      await world().until('the hello', () => channel.hello !== undefined);
      const replyBytes = () => world().serverEndpoint.counters.bytesSent;
      const [sentBefore, repliedBefore] = [sentBytes(), replyBytes()];
      expect(await world().run(client.echo(text, { compress: true }))).to.equal(text);
      expect(await world().run(client.echo(text.slice(0, 20_000), { compress: true }))).to.equal(text.slice(0, 20_000));
      expect(await world().run(collect(client.chat([text, 'b', text], { compress: true })))).to.deep.equal([
        text,
        'b',
        text,
      ]);
      expect(sentBytes() - sentBefore).to.be.below(text.length / 4);
      expect(replyBytes() - repliedBefore).to.be.below(text.length / 4);
    });
  }

  it('is skipped if a message would not shrink, or the call disables it', async () => {
    serve();
    const channel = world().channel({ compression: { aboveBytes: 100 } });
    const client = serviceClient(Texts, channel);
    await world().run(client.echo('hello'));
    await world().until('the hello', () => channel.hello !== undefined);
    const before = sentBytes();
    expect(await world().run(client.echo(text, { compress: false }))).to.equal(text);
    expect(sentBytes() - before).to.be.above(text.length);
    for (const short of ['', 'x', 'kdWq0'])
      expect(await world().run(client.echo(short, { compress: true }))).to.equal(short);
  });

  it('has a separate size threshold for stream messages, in both directions', async () => {
    for (const streamsAboveBytes of [100, Number.POSITIVE_INFINITY]) {
      const policy = { aboveBytes: streamsAboveBytes === 100 ? Number.POSITIVE_INFINITY : 100, streamsAboveBytes };
      serve(policy);
      const channel = world().channel({ compression: policy });
      const client = serviceClient(Texts, channel);
      await world().until('the hello', () => {
        channel.connect();
        return channel.hello !== undefined;
      });
      const streamed = await sentBy(() => collect(client.chat([text])));
      const called = await sentBy(() => client.echo(text));
      const [short, long] = streamsAboveBytes === 100 ? [streamed, called] : [called, streamed];
      for (const bytes of short) expect(bytes).to.be.below(text.length / 4);
      for (const bytes of long) expect(bytes).to.be.above(text.length);
      await world().run(channel.close());
    }
  });

  it('counts the keys that a packed message omits towards the threshold', async () => {
    const Rows = defineService('rows', { echo: unary<object, object>(), chat: bidiStream<object, object>() });
    const compression = { aboveBytes: 16_000 };
    world().serve(implement(Rows, { echo: (input) => input, chat: (inputs) => inputs }), { compression });
    const channel = world().channel({ compression });
    const client = serviceClient(Rows, channel);
    await world().run(client.echo({}));
    await world().until('the hello', () => channel.hello !== undefined);
    // They have 23 kB as MessagePack, and 10 kB when packed.
    const rows = Array(1_000).fill({ orderStatus: 'shipped' });
    for (const bytes of await sentBy(() => client.echo(rows))) expect(bytes).to.be.below(5_000);
    for (const bytes of await sentBy(() => collect(client.chat([rows])))) expect(bytes).to.be.below(5_000);
  });

  it('is skipped in both directions for a streaming method that is not compressible', async () => {
    serve({ aboveBytes: 100 });
    const channel = world().channel({ compression: { aboveBytes: 100 } });
    const client = serviceClient(Texts, channel);
    await world().run(client.echo('hello'));
    await world().until('the hello', () => channel.hello !== undefined);
    for (const bytes of await sentBy(() => collect(client.chat([text])))) expect(bytes).to.be.below(text.length / 4);
    for (const bytes of await sentBy(() => collect(client.plainChat([text])))) expect(bytes).to.be.above(text.length);
  });

  it('of a large reply runs in the background while the server answers other calls', async () => {
    const packing = Promise.withResolvers<Buffer | undefined>();
    const compressor = { accepts: (bytes: number) => bytes > 1_000, compress: () => packing.promise };
    const echo = (input: string): string => (input === 'long' ? text : input);
    world().serve(implement(Texts, { echo, chat: notCalled, plainChat: notCalled }), {
      compression: { algorithm: 'gzip', aboveBytes: 100 },
      compressor,
    });
    const client = serviceClient(Texts, world().channel({ compression: { aboveBytes: 100 } }));
    const cancelling = new AbortController();
    const cancelled = client.echo('long', { signal: cancelling.signal }).catch((error: RpcError) => error.reason);
    const long = client.echo('long');
    await world().until('both calls', () => world().rpc.inFlight === 2);
    expect(await world().run(client.echo('short'))).to.equal('short');
    cancelling.abort();
    expect(await world().run(cancelled)).to.equal('CANCELLED_BY_CALLER');
    packing.resolve(compressMessage(encodeMessage(text), 'gzip'));
    expect(await world().run(long)).to.equal(text);
    expect(world().rpc.inFlight).to.equal(0);
  });

  /** The bytes that each side sends for it. */
  async function sentBy(call: () => Promise<unknown>): Promise<number[]> {
    const ends = [world().clientEndpoint.counters, world().serverEndpoint.counters];
    const before = ends.map(({ bytesSent }) => bytesSent);
    await world().run(call());
    return ends.map(({ bytesSent }, i) => bytesSent - (before[i] ?? 0));
  }
});

function notCalled(): never {
  throw new Error('nobody calls it');
}
