import { expect } from 'chai';
import { LIMITS, pause, type RpcError } from '../../../src/base/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { withoutCredit } from '../../integration/rpc/earlier-peers.js';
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

  for (const count of [1e9, 32]) {
    it(`holds less than 300 KiB for each of 500 paused streams of ${count} chunks that start one after another`, async () => {
      const { media, state } = await start();
      for (let at = 0; at < 500; at += 1) await world.run(pauseAfterFirst(media.download({ ...ENDLESS, count })));
      await world.pass(1_000);
      expect(state.produced / 500).to.be.below(300 * KiB);
    });
  }

  it('lets the handler of a few megabytes finish while its reader is paused', async () => {
    const { media, state } = await start();
    const rest = await world.run(pauseAfterFirst(media.download({ count: 80, bytes: 64 * KiB })));
    await world.until('the handler has ended', () => state.ended === 1);
    expect(await world.run(rest)).to.equal(80);
  });

  it('counts compressed messages with their full size', async () => {
    const { media, state } = await start({ aboveBytes: 0 });
    const rest = await world.run(pauseAfterFirst(media.download({ ...ENDLESS, count: 300 })));
    await world.pass(1_000);
    expect(state.produced).to.be.below(6 * MiB);
    expect(await world.run(rest)).to.equal(300);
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

  describe('with a peer that has PAUSE instead of credit', () => {
    withoutCredit(['pause']);

    it('stops and continues the producers of both directions', async () => {
      const { media, state } = await start();
      const shape = { ...ENDLESS, count: 400 };
      const rest = await world.run(pauseAfterFirst(media.download(shape)));
      const upload = media.upload(chunks(shape, state), { headers: { waits: '0' } });
      await world.pass(1_000);
      expect(state.produced).to.be.below(17 * MiB);
      state.proceed();
      expect(await world.run(Promise.all([rest(), upload]))).to.deep.equal([400, 400]);
    });
  });
});
