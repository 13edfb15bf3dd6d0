import { expect } from 'chai';
import { pause } from '../../../src/base/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import type { World } from '../rpc/world.js';
import { chunks, countChecked, KiB, Media, MiB, mediaService, pauseAfterFirst, times } from './flow-service.js';

/**
 * The part of the transport contract that needs calls, because their flow control is what keeps streams independent. The world's
 * endpoints should have default options.
 */
export function flowContract(name: string, makeWorld: () => World | Promise<World>): void {
  describe(`${name}: transport contract, with calls`, () => {
    let world: World;
    afterEach(() => world.close());

    async function start() {
      world = await makeWorld();
      const { service, state } = mediaService();
      world.serve(service);
      const channel = world.channel({ timeoutMs: 0, retry: { attemptsMax: 1 } });
      return { state, channel, media: serviceClient(Media, channel) };
    }

    /** Producers run ahead of what is sent, so their progress alone does not show that the receiver is full. */
    async function untilProducersWait(state: { produced: number }): Promise<void> {
      await world.until('more than a window is unread', () => state.produced > CONNECTION_WINDOW_BYTES);
      for (let before = 0; state.produced > before;) {
        before = state.produced;
        await world.run(pause(world.clock, 50));
      }
    }

    it('carries other calls while downloads have more unread bytes than the window of the connection', async () => {
      const { media, state, channel } = await start();
      const shape = { count: 24, bytes: 64 * KiB };
      const paused = await world.run(
        times(PAUSED_STREAMS, () => pauseAfterFirst(media.download({ ...shape, count: 1e6 }))),
      );
      const resumed = await world.run(pauseAfterFirst(media.download(shape)));
      await untilProducersWait(state);
      expect(await world.run(countChecked(media.download(LONG)))).to.equal(LONG.count);
      expect(await world.run(media.get(MiB))).to.have.length(MiB);
      expect(await world.run(resumed)).to.equal(shape.count);
      expect([channel.counters.connects, world.rpc.inFlight]).to.deep.equal([1, paused.length]);
    });

    it('carries other calls while uploads have more unread bytes than the window of the connection', async () => {
      const { media, state, channel } = await start();
      const shape = { count: 4, bytes: 128 * KiB };
      const paused = times(PAUSED_STREAMS / 2, () => media.upload(chunks(shape, state), { headers: { waits: '0' } }));
      await untilProducersWait(state);
      expect(await world.run(media.upload(chunks(LONG)))).to.equal(LONG.count);
      expect(await world.run(media.put(Buffer.alloc(MiB)))).to.equal(MiB);
      state.proceed();
      expect(new Set(await world.run(paused))).to.deep.equal(new Set([shape.count]));
      expect(channel.counters.connects).to.equal(1);
    });

    it('makes hundreds of concurrent writers wait, whose messages exceed the limit of the connection', async () => {
      const { media, channel } = await start();
      const shape = { count: 3, bytes: 256 * KiB };
      const downloads = times(100, () => countChecked(media.download(shape)));
      const replies = times(100, async () => (await media.get(3 * shape.bytes)).length / shape.bytes);
      expect((await world.run(Promise.all([downloads, replies]))).flat()).to.deep.equal(Array(200).fill(3));
      expect(channel.counters.connects).to.equal(1);
    });

    it('delivers what has arrived to a reader that was paused when the peer closed', async () => {
      const { media, channel } = await start();
      const shape = { count: 16, bytes: 64 * KiB };
      const rest = await world.run(pauseAfterFirst(media.download(shape)));
      await world.until('the whole stream has arrived', () => channel.inFlight === 0);
      world.rpc.close();
      await world.until('the close has arrived', () => world.clientEndpoint.counters.connectionsClosed === 1);
      expect(await world.run(rest)).to.equal(shape.count);
    });
  });
}

const CONNECTION_WINDOW_BYTES = 16 * MiB;
const PAUSED_STREAMS = 300;
/** More than the window of any stream. */
const LONG = { count: 128, bytes: 64 * KiB };
