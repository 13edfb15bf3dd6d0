import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { TransferWorld } from './transfer-world.js';

/** Starts an upload on a path that delays each packet by up to `jitterMs`. A lost packet also delays those behind it. */
function uploadWithJitter(megabits: number, jitterMs: number, lossRate: number, seed: number): TransferWorld {
  const world = new TransferWorld(megabits);
  const random = new Prng(`jitter ${seed}`);
  const resendMs = (): number => 2 * world.oneWayMs + (random.chance(0.5) ? 2 : 6) * jitterMs;
  world.noiseMs = () => random.float() * jitterMs + (random.chance(lossRate) ? resendMs() : 0);
  world.upload();
  return world;
}

describe('transfers on a path with jitter, in virtual time', () => {
  for (const [megabits, jitterMs, lossRate, shareMin, queueMsMax] of [
    [10, 22, 0, 0.8, 50],
    [50, 22, 0, 0.8, 50],
    [10, 50, 0, 0.8, 100],
    [10, 22, 0.01, 0.6, 400],
    [10, 22, 0.07, 0.3, 400],
  ] as const) {
    it(`get ${100 * shareMin} % of ${megabits} Mbit/s with ${jitterMs} ms of jitter and a loss rate of ${lossRate}`, async () => {
      for (const seed of [1, 2, 3]) {
        const world = uploadWithJitter(megabits, jitterMs, lossRate, seed);
        await world.clock.advance(5_000);
        const { share, queueMs } = await world.measure(12_000);
        expect(share, `share of the link with seed ${seed}`).to.be.above(shareMin);
        expect(queueMs, `queue with seed ${seed}`).to.be.below(queueMsMax);
      }
    });
  }

  for (const [megabits, count] of [
    [4, 3],
    [2, 2],
  ] as const) {
    it(`do not outbid each other on ${megabits} Mbit/s, where ${count} senders with different clocks look like jitter`, async () => {
      const world = new TransferWorld(megabits);
      for (let index = 0; index < count; index += 1) {
        world.upload(world.client({ wallOffsetMs: 170 * index }));
        await world.clock.advance(1_300);
      }
      await world.clock.advance(10_000);
      expect((await world.measure(40_000)).queueMs).to.be.below(80);
    });
  }

  it('shorten their queue again when the jitter has ended', async () => {
    const world = uploadWithJitter(10, 22, 0, 1);
    await world.clock.advance(10_000);
    world.noiseMs = () => 0;
    await world.clock.advance(60_000);
    const { share, queueMs } = await world.measure(4_000);
    expect(share, 'share of the link').to.be.above(0.8);
    expect(queueMs, 'queue').to.be.below(15);
  });
});
