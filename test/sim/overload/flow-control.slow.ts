import { expect } from 'chai';
import { LIMITS, pause, type RpcError } from '../../../src/base/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { failureOf, MemoryWorld } from '../../integration/rpc/world.js';
import {
  chunks,
  countChecked,
  KiB,
  Media,
  MiB,
  mediaService,
  pauseAfterFirst,
  times,
} from '../../integration/transport/flow-service.js';
import { Bottleneck } from '../bottleneck/bottleneck.js';

const ENDLESS = { count: 1e9, bytes: 64 * KiB };

describe('flow control', () => {
  let world: MemoryWorld;
  afterEach(() => world.close());

  async function start({ latencyMs = 1, mbitPerSecond = 0, aboveBytes = Number.POSITIVE_INFINITY } = {}) {
    const links = new Map<number, Bottleneck>();
    world = new MemoryWorld({
      latencyMs,
      streamsMax: 2_000,
      streamWindowBytes: 4 * MiB,
      windowBytes: mbitPerSecond === 0 ? 16 * MiB : 64 * KiB,
      extraDelayMs: (_from, to, bytes) => links.get(to.port)?.pass(bytes) ?? 0,
    });
    for (const { address } of mbitPerSecond === 0 ? [] : [world.serverEndpoint, world.clientEndpoint]) {
      links.set(address.port, new Bottleneck(world.clock, mbitPerSecond));
    }
    const { service, state } = mediaService();
    world.serve(service, { compression: { aboveBytes } });
    const media = serviceClient(Media, world.channel({ timeoutMs: 0, retry: { attemptsMax: 1 } }));
    await world.run(media.get(1));
    return { media, state };
  }

  async function durationOf(work: Promise<unknown>): Promise<number> {
    const startMs = world.clock.nowMs();
    await world.run(work);
    return world.clock.nowMs() - startMs;
  }

  /** Closes the connection, and returns how many chunks each paused reader still gets. */
  async function arrivedChunks(streams: AsyncIterable<Uint8Array>[]): Promise<number[]> {
    world.rpc.close();
    await world.pass(100);
    return await world.run(
      times(streams.length, async (at) => {
        let count = 0;
        try {
          for await (const _ of streams[at]!) count += 1;
        } catch (error) {
          expect(error).to.include({ reason: 'CONNECTION_LOST' });
        }
        return count;
      }),
    );
  }

  for (const count of [1e9, 32]) {
    it(`holds less than 300 KiB on each side for each of 500 paused streams of ${count} chunks that start one after another`, async () => {
      const { media, state } = await start();
      const streams: AsyncIterable<Uint8Array>[] = [];
      for (let at = 0; at < 500; at += 1) {
        streams.push(media.download({ ...ENDLESS, count }));
        await world.run(pauseAfterFirst(streams[at]!));
      }
      await world.pass(1_000);
      const unreadBytes = ENDLESS.bytes * (await arrivedChunks(streams)).reduce((sum, each) => sum + each);
      expect(unreadBytes / 500, 'receiver').to.be.within(64 * KiB, 300 * KiB);
      expect((state.produced - unreadBytes) / 500 - ENDLESS.bytes, 'sender').to.be.below(300 * KiB);
    });
  }

  it('stops the producers of a paused download and a paused upload after one window', async () => {
    const { media, state } = await start();
    const uploaded = { produced: 0 };
    await world.run(pauseAfterFirst(media.download(ENDLESS)));
    media.upload(chunks(ENDLESS, uploaded), { headers: { waits: '1' } }).catch(() => undefined);
    await world.pass(1_000);
    for (const { produced } of [state, uploaded]) expect(produced).to.be.within(5 * MiB, 5.5 * MiB);
  });

  it('lets the handler of a few megabytes finish while its reader is paused', async () => {
    const { media, state } = await start();
    const rest = await world.run(pauseAfterFirst(media.download({ count: 80, bytes: 64 * KiB })));
    await world.until('the handler has ended', () => state.ended === 1);
    expect(await world.run(rest)).to.equal(80);
  });

  it('counts compressed messages with their full size', async () => {
    const { media } = await start({ aboveBytes: 0 });
    const stream = media.download({ ...ENDLESS, count: 300 });
    await world.run(pauseAfterFirst(stream));
    await world.pass(1_000);
    expect((await arrivedChunks([stream]))[0]! * ENDLESS.bytes).to.be.within(4 * MiB, 6 * MiB);
  });

  describe('a producer without credit', () => {
    /** Starts a call that reads its replies only when its input has ended. */
    async function sendThenRead({ echo }: Awaited<ReturnType<typeof start>>['media'], count: number, headers = {}) {
      const sent = Promise.withResolvers<void>();
      function* input() {
        try {
          yield* chunks({ count, bytes: 32 * KiB });
        } finally {
          sent.resolve();
        }
      }
      const rest = await pauseAfterFirst(echo(input(), { headers }));
      await sent.promise;
      return await rest();
    }

    async function withNarrowWindows() {
      const started = await start();
      await world.run(times(8, () => pauseAfterFirst(started.media.download(ENDLESS))));
      await world.pass(1_000);
      return started;
    }

    for (const [calls, count] of [
      [100, 28],
      [10, 96],
    ] as const) {
      it(`finishes in ${calls} calls that send ${count * 32} KiB before they read`, async () => {
        const { media } = await withNarrowWindows();
        expect(await world.run(times(calls, () => sendThenRead(media, count)))).to.deep.equal(Array(calls).fill(count));
      });
    }

    it('counts what it holds after compression', async () => {
      const { media, state } = await start({ aboveBytes: 0 });
      const rest = await world.run(pauseAfterFirst(media.download({ ...ENDLESS, count: 300 })));
      await world.until('the handler has ended', () => state.ended === 1);
      expect(await world.run(rest)).to.equal(300);
    });

    it('ends the input of its caller when it returns', async () => {
      const { media } = await withNarrowWindows();
      expect(await world.run(sendThenRead(media, 1e9, { stops: '20' }))).to.equal(20);
    });

    it('delivers its messages before its error', async () => {
      const { media, state } = await withNarrowWindows();
      const stream = media.download({ ...ENDLESS, count: 16 }, { headers: { fails: '' } });
      await world.run(pauseAfterFirst(stream));
      await world.until('the handler has ended', () => state.ended === 1);
      let count = 1;
      const reading = async () => {
        for await (const _ of stream) count += 1;
      };
      expect(await world.run(failureOf(reading()))).to.include({ code: 'DATA_LOSS' });
      expect(count).to.equal(16);
    });

    it('delivers its messages before the error of an invalid input', async () => {
      const { media } = await withNarrowWindows();
      async function* input() {
        yield* chunks({ count: 10, bytes: 32 * KiB });
        await pause(world.clock, 100);
        yield 'not bytes' as never;
      }
      const stream = media.echo(input());
      await world.run(pauseAfterFirst(stream));
      await world.pass(1_000);
      let count = 1;
      const reading = async () => {
        for await (const _ of stream) count += 1;
      };
      expect(await world.run(failureOf(reading()))).to.include({ reason: 'INPUT_INVALID' });
      expect(count).to.equal(10);
    });

    it('ends when an input is invalid, and its call counts as one failure even if the caller cancels it later', async () => {
      const { media, state } = await withNarrowWindows();
      const { inFlight } = world.rpc;
      async function* input() {
        await pause(world.clock, 500);
        yield 'not bytes' as never;
      }
      const controller = new AbortController();
      await world.run(pauseAfterFirst(media.flood(input(), { signal: controller.signal })));
      await world.pass(1_000);
      expect([state.ended, world.rpc.inFlight]).to.deep.equal([1, inFlight]);
      controller.abort();
      await world.pass(100);
      expect(world.rpc.counters).to.include({ callsFailed: 1, callsCancelled: 0 });
    });

    it('keeps small messages in order', async () => {
      const { media, state } = await withNarrowWindows();
      const rest = await world.run(pauseAfterFirst(media.download({ count: 30_000, bytes: 1 })));
      await world.until('the handler has ended', () => state.ended === 1);
      expect(await world.run(rest)).to.equal(30_000);
    });

    it('continues when other streams have freed the memory for its messages', async () => {
      const { media, state } = await start();
      const others = new AbortController();
      await world.run(times(130, () => pauseAfterFirst(media.download(ENDLESS, { signal: others.signal }))));
      // These keep the windows narrow.
      await world.run(times(30, () => pauseAfterFirst(media.download({ count: 1e9, bytes: MiB }))));
      await world.pass(1_000);
      const rest = await world.run(pauseAfterFirst(media.download({ ...ENDLESS, count: 16 })));
      await world.pass(1_000);
      expect(state.ended).to.equal(0);
      others.abort();
      await world.until('its handler has ended too', () => state.ended === 131);
      expect(await world.run(rest)).to.equal(16);
    });

    it('keeps a drain from ending until its messages are sent', async () => {
      const { media } = await start({ aboveBytes: 0 });
      const rest = await world.run(pauseAfterFirst(media.download({ ...ENDLESS, count: 300 })));
      expect(await world.run(world.rpc.drain({ timeoutMs: 60_000 }))).to.equal(true);
      void world.rpc.linger(500, Number.POSITIVE_INFINITY).then(() => world.rpc.close());
      await world.pass(5_000);
      expect(await world.run(rest)).to.equal(300);
    });
  });

  it('delivers a compressed stream that has arrived in time to a reader that passes the deadline', async () => {
    const { media } = await start({ aboveBytes: 0 });
    const rest = await world.run(pauseAfterFirst(media.download({ ...ENDLESS, count: 30 }, { timeoutMs: 1_000 })));
    await world.pass(2_000);
    expect(await world.run(rest)).to.equal(30);
  });

  it('reports an abort to a reader that is far behind', async () => {
    const { media } = await start();
    const controller = new AbortController();
    const stream = media.download({ ...ENDLESS, count: 60 }, { signal: controller.signal });
    const rest = await world.run(pauseAfterFirst(stream));
    await world.pass(1_000);
    controller.abort();
    expect(await world.run(failureOf(rest()))).to.include({ code: 'CANCELLED' });
  });

  it('keeps a stream over a long round trip fast beside paused ones', async () => {
    const { media } = await start({ latencyMs: 15 });
    const download = () => durationOf(countChecked(media.download({ ...ENDLESS, count: 1_600 })));
    const aloneMs = await download();
    await world.run(times(50, () => pauseAfterFirst(media.download(ENDLESS))));
    await world.pass(1_000);
    expect(await download()).to.be.below(1.5 * aloneMs);
  });

  it('cancels the stream that has been unread for longest when a client holds too much', async () => {
    const { media } = await start();
    const shape = { count: 5, bytes: 4 * MiB - KiB };
    const paused: (() => Promise<number>)[] = [];
    while (paused.length <= LIMITS.unreadBytesMax / shape.bytes)
      paused.push(await world.run(pauseAfterFirst(media.download(shape))));
    await world.pass(1_000);
    expect(await world.run(failureOf(paused[0]!()))).to.include({ reason: 'OVERLOADED', maybeExecuted: true });
    expect(await world.run(paused.at(-1)!)).to.equal(5);
  });

  for (const count of [1e9, 60]) {
    it(`reports the deadline of a stream of ${count} chunks to a slow reader before it has read a whole window`, async () => {
      const { media } = await start();
      let read = 0;
      const reading = async () => {
        for await (const _ of media.download({ ...ENDLESS, count }, { timeoutMs: 1_000 })) {
          read += 1;
          await pause(world.clock, 500);
        }
      };
      expect(await world.run(failureOf(reading()))).to.include({ reason: 'DEADLINE' });
      expect(read).to.be.below(15);
    });
  }

  it('lets a smaller reply overtake large ones that wait', async () => {
    const { media } = await start({ mbitPerSecond: 8 });
    void times(10, () => media.get(3 * MiB)).catch(() => undefined);
    await world.pass(500);
    expect(await durationOf(media.get(100 * KiB))).to.be.below(2_000);
  });

  it('accepts requests that wait in the client for longer than a message may stall', async () => {
    const { media } = await start({ mbitPerSecond: 8 });
    expect(await durationOf(times(30, () => media.put(Buffer.alloc(MiB))))).to.be.above(2 * LIMITS.messageStallMsMax);
  });

  it('drains only when accepted requests have arrived and queued replies are sent', async () => {
    const { media } = await start({ mbitPerSecond: 8 });
    const calls = Promise.all([times(4, () => media.put(Buffer.alloc(3 * MiB))), times(3, () => media.get(2 * MiB))]);
    await world.pass(2_000);
    const drain = async () => {
      expect(await world.rpc.drain({ timeoutMs: 60_000 })).to.equal(true);
      await world.rpc.linger(500, Number.POSITIVE_INFINITY);
      world.rpc.close();
    };
    await world.run(Promise.all([calls, drain()]));
  });

  for (const priority of [undefined, 'bulk'] as const) {
    it(`completes replies ${priority ? 'on call streams' : 'to calls on lanes'} at twice the capacity of the link`, async () => {
      const { media } = await start({ mbitPerSecond: 8 });
      const outcomes: Promise<string>[] = [];
      for (let at = 0; at < 16 * 20; at += 1) {
        outcomes.push(
          media.get(120_000, { timeoutMs: 3_000, priority }).then(
            () => 'ok',
            (error: RpcError) => error.reason,
          ),
        );
        await world.pass(1_000 / 16);
      }
      const ofFiveSeconds = (await world.run(Promise.all(outcomes))).slice(16 * 10, 16 * 15);
      expect(new Set(ofFiveSeconds)).to.deep.equal(new Set(['ok', 'DEADLINE']));
      expect(ofFiveSeconds.filter((each) => each === 'ok').length / 5).to.be.above(6);
    });
  }
});
