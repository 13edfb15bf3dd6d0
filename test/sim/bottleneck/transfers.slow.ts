import { expect } from 'chai';
import { LIMITS, Prng } from '../../../src/base/index.js';
import { TransferWorld } from './transfer-world.js';

/** The promise: transfers fill the link, but not its queue. */
function expectFullAndShort({ queueMs, share }: { queueMs: number; share: number }, queueMsMax = 30): void {
  expect(queueMs, 'queue').to.be.below(queueMsMax);
  expect(share, 'share of the link').to.be.above(0.8);
}

describe('transfers through a bottleneck, in virtual time', () => {
  for (const [megabits, rttMs] of [
    [2, 20],
    [10, 1],
    [10, 20],
    [100, 20],
  ] as const) {
    it(`fill ${megabits} Mbit/s with a round trip of ${rttMs} ms, and keep its queue short`, async () => {
      const world = new TransferWorld(megabits, rttMs);
      world.upload();
      if (megabits < 10) await world.clock.advance(1_000); // The initial window takes 60 ms there.
      expectFullAndShort(await world.measure(3_000));
    });
  }

  it('fill a long path', async () => {
    const world = new TransferWorld(20, 200);
    world.upload();
    expect((await world.measure(4_000)).queueMs, 'queue in slow start').to.be.below(200);
    expectFullAndShort(await world.measure(6_000), 70);
  });

  for (const kind of ['download', 'read'] as const) {
    it(`yield as a ${kind === 'read' ? 'large reply' : 'download'}`, async () => {
      const world = new TransferWorld();
      void world[kind]();
      expectFullAndShort(await world.measure(8_000, world.down));
    });
  }

  it('fill both directions of an asymmetric link', async () => {
    const world = new TransferWorld();
    world.down.bytesPerMs *= 5;
    const client = world.client();
    world.upload(client);
    void world.download(client);
    const { shares, queueMs } = await world.measure(3_000);
    expectFullAndShort({ queueMs, share: Math.min(shares[0]!, shares[1]! / 5) });
  });

  it('share one window to a peer evenly, and let small messages pass', async () => {
    const world = new TransferWorld();
    const client = world.client();
    for (let count = 0; count < 5; count += 1) world.upload(client);
    await world.clock.advance(500);
    const result = await world.measure(3_000);
    expectFullAndShort(result);
    expect(Math.min(...result.shares)).to.be.above(0.1);
    for (let count = 0; count < 30; count += 1) expect(await world.smallStreamMs(client)).to.be.below(45);
  });

  it('are not slowed by a stream that nobody reads', async () => {
    const world = new TransferWorld(50);
    const client = world.client();
    void world.chunks(client)[Symbol.asyncIterator]().next();
    void world.download(client);
    await world.clock.advance(3_000);
    expectFullAndShort(await world.measure(1_000, world.down));
  });

  for (const [clocks, skewMs] of [
    ['synchronized', 0],
    ['skewed', 170],
  ] as const) {
    it(`do not take the queue of earlier ones for the base delay, with ${clocks} clocks`, async () => {
      const world = new TransferWorld();
      for (let count = 0; count < 4; count += 1) {
        world.upload(world.client({ wallOffsetMs: count * skewMs }));
        await world.clock.advance(1_300);
      }
      await world.clock.advance(4_000);
      const result = await world.measure(6_000);
      expectFullAndShort(result);
      expect(Math.min(...result.shares)).to.be.above(0.08);
    });
  }

  it('follow a route that becomes longer, shorter, slower and faster', async () => {
    const world = new TransferWorld();
    world.upload();
    await world.clock.advance(1_000);
    for (const [oneWayMs, bytesPerMs] of [
      [50, 1_250],
      [5, 1_250],
      [5, 400],
      [5, 4_000],
    ] as const) {
      const settleMs = oneWayMs > world.oneWayMs ? 6_000 : 1_000;
      world.oneWayMs = oneWayMs;
      world.up.bytesPerMs = bytesPerMs;
      await world.clock.advance(settleMs);
      expectFullAndShort(await world.measure(2_000));
    }
  });

  for (const clockRate of [0.998, 1.002]) {
    it(`are not misled by a clock that runs at ${clockRate} times the peer's rate`, async () => {
      const world = new TransferWorld();
      world.upload(world.client({ clockRate }));
      await world.clock.advance(15_000);
      expectFullAndShort(await world.measure(2_000));
    });
  }

  for (const periodMs of [50, 200]) {
    it(`keep most of their rate to a receiver that runs only every ${periodMs} ms`, async () => {
      const world = new TransferWorld();
      world.server.starve(0.02, periodMs);
      world.upload();
      await world.clock.advance(10 * periodMs + 1_000);
      const { queueMs, share } = await world.measure(4_000);
      expect(queueMs).to.be.below(1.5 * periodMs);
      expect(share).to.be.above(0.6);
    });
  }

  it('fill the link when both processes are short of CPU', async () => {
    const world = new TransferWorld();
    world.stall(world.server, 40);
    world.upload(world.client({ stallMs: 40 }));
    await world.clock.advance(3_000);
    expectFullAndShort(await world.measure(10_000), 400);
  });

  it('send no bursts after the receiver has stalled, as in a garbage collection', async () => {
    const world = new TransferWorld(50);
    const random = new Prng('stalls');
    for (let atMs = 100; atMs < 5_000; atMs += 30 + 100 * random.float()) {
      world.clock.setTimer(atMs, () => world.server.pause());
      world.clock.setTimer(atMs + 25 * random.float(), () => world.server.resume());
    }
    world.upload();
    expectFullAndShort(await world.measure(5_000));
  });

  it('keep their queue short when the answers to their probes wait in another', async () => {
    const world = new TransferWorld();
    world.upload();
    await world.clock.advance(1_000);
    world.down.startForeignFlow(20, 500);
    const { queueMs, share } = await world.measure(20_000);
    expect(queueMs).to.be.below(100);
    expect(share).to.be.above(0.4);
  });

  const limits = { ...LIMITS };
  afterEach(() => Object.assign(LIMITS, limits));

  it('do not take the queue of their own small streams for a foreign one', async () => {
    // On a replaced connection, the streams would be as foreign to the upload as those of another client.
    Object.assign(LIMITS, { quicStreamsToReplace: Number.POSITIVE_INFINITY });
    const world = new TransferWorld();
    const client = world.client();
    world.upload(client);
    for (let count = 0; count < 40; count += 1) void world.smallStreams(client);
    await world.clock.advance(3_000);
    expectFullAndShort(await world.measure(5_000));
  });

  it('compete with unary calls that fill the queue', async () => {
    const world = new TransferWorld();
    void world.download();
    await world.clock.advance(1_000);
    const greedy = world.client();
    for (let count = 0; count < 8; count += 1) void world.read(greedy, 50_000);
    await world.clock.advance(5_000);
    expect((await world.measure(20_000, world.down)).shares[0]).to.be.above(0.2);
  });

  it('continue after the receiver was paused', async () => {
    const world = new TransferWorld();
    world.upload();
    await world.clock.advance(1_000);
    world.server.pause();
    await world.clock.advance(3_000);
    world.server.resume();
    expectFullAndShort(await world.measure(3_000));
  });

  it('get a fair share from the start behind a queue of 500 ms, and yield again when its flow ends', async () => {
    const world = new TransferWorld();
    const stop = world.up.startForeignFlow(20, 500);
    await world.clock.advance(8_000);
    world.upload();
    expect((await world.measure(25_000)).share).to.be.within(0.3, 0.6);
    stop();
    await world.clock.advance(9_000);
    expectFullAndShort(await world.measure(1_000));
  });

  for (const [limit, windowBytes] of [
    ['delay', undefined],
    ['congestion window', 120_000],
  ] as const) {
    it(`find out that a round trip of 300 ms is distance, while the ${limit} limits them`, async () => {
      const world = new TransferWorld(2, 300, windowBytes);
      world.upload();
      expect((await world.measure(10_000)).queueMs, 'queue before the first pause').to.be.below(450);
      expectFullAndShort(await world.measure(4_000), 70);
    });
  }

  for (const bufferMs of [50, 300]) {
    for (const order of ['before', 'after']) {
      it(`compete with a TCP flow that began ${order} them and fills ${bufferMs} ms, and yield again when it ends`, async () => {
        const world = new TransferWorld();
        if (order === 'after') world.upload();
        await world.clock.advance(2_000);
        const stop = world.up.startForeignFlow(20, bufferMs);
        await world.clock.advance(2_000);
        if (order === 'before') world.upload();
        await world.clock.advance(4_000);
        expect((await world.measure(15_000)).share).to.be.within(0.25, 0.9);
        stop();
        await world.clock.advance(9_000);
        expectFullAndShort(await world.measure(2_000));
      });
    }
  }
});
