import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { type RpcError, silentLogger } from '../../../src/base/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import { STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { testIdentity } from '../../../src/testing/index.js';
import { BufferBudget, type Endpoint } from '../../../src/transport/index.js';
import { originalError } from '../../support/original-error.js';
import {
  chunks,
  countChecked,
  KiB,
  Media,
  MiB,
  mediaService,
  pauseAfterFirst,
  times,
} from '../transport/flow-service.js';
import { closeEndpoints, type endpoint } from '../transport/quic/support.js';
import { closeTcpEndpoints } from '../transport/tcp/support.js';
import { hello, preamble, RawClient, request } from './raw-peer.js';
import { failureOf, QuicWorld } from './world.js';

setFlagsFromString('--expose-gc');
const collectGarbage: () => void = runInNewContext('gc');

const REJECTED = 'a call was rejected for lack of buffer memory';
const outcome = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    (error: RpcError) => originalError(error).reason,
  );
/** Like `outcome`, and names what the node had no memory for. */
const outcomeWithCause = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    (error: RpcError) => {
      const { reason, message } = originalError(error);
      return `${reason}: ${/no memory left for (.+) \(/.exec(message)?.[1] ?? message}`;
    },
  );

/** @param open creates an endpoint of the transport */
export function describeMemoryLimit(name: string, open: typeof endpoint): void {
  describe(`a node at its memory limit, over ${name}`, () => {
    let world: QuicWorld;
    let budgets: BufferBudget[];
    let releaseHandlers: () => void;

    async function start(
      serverBytes: number,
      clientBytes: number,
      serverOptions: Parameters<QuicWorld['serve']>[1] = {},
    ) {
      const [server, client] = [new BufferBudget(serverBytes), new BufferBudget(clientBytes)];
      budgets = [server, client];
      world = new QuicWorld(
        await open('worker', 'w1', { buffers: server }),
        await open('client', 'c1', { buffers: client }),
      );
      const warnings: unknown[] = [];
      const logger = { ...silentLogger, warn: (_fields: object, message?: string) => void warnings.push(message) };
      const { service, state } = mediaService();
      releaseHandlers = state.proceed;
      world.serve(service, { logger, requestMemory: server, ...serverOptions });
      const options = { logger, timeoutMs: 0, retry: { attemptsMax: 1 } };
      const media = serviceClient(Media, world.channel(options));
      await media.get(1);
      return { media, state, warnings, options };
    }

    afterEach(async () => {
      releaseHandlers();
      await world.close();
      await Promise.all([closeEndpoints(), closeTcpEndpoints()]);
      expect(
        budgets.map(({ evictions }) => evictions),
        'closed connections',
      ).to.deep.equal([0, 0]);
      await world.until('all memory is free', () =>
        budgets.every(
          (each) => each.usedBytes + each.unreadBytes + each.queuedBytes + each.heldBytes + each.waiting.total === 0,
        ),
      );
    });

    it('lets handlers wait until earlier replies are sent', async () => {
      const { media } = await start(8 * MiB, 64 * MiB);
      expect(await times(60, () => outcome(media.get(MiB / 2)))).to.deep.equal(Array(60).fill('ok'));
    });

    it('lets the producers of uploads wait, and says why', async () => {
      const { media, warnings } = await start(256 * MiB, 4 * MiB);
      expect(await times(40, () => media.upload(chunks({ count: 2, bytes: 256 * KiB })))).to.deep.equal(
        Array(40).fill(2),
      );
      expect(warnings).to.include('messages wait for buffer memory');
    });

    for (const [count, bytes] of [
      [60, 512 * KiB],
      [600, 40 * KiB],
    ] as const) {
      it(`rejects single replies of ${bytes} bytes that it cannot hold, and says why`, async () => {
        const { media, state, warnings } = await start(8 * MiB, 64 * MiB);
        const calls = times(count, () =>
          media.getLater(bytes).then(
            () => 'ok',
            (error: RpcError) => `${error.reason} ${error.maybeExecuted}`,
          ),
        );
        await world.until('all handlers run', () => world.rpc.inFlight === count);
        state.proceed();
        expect(new Set(await calls)).to.deep.equal(new Set(['ok', 'OVERLOADED true']));
        expect(warnings).to.include(REJECTED);
      });
    }

    it('leaves uploads with their client until their handlers begin to read', async () => {
      const { media, state } = await start(64 * MiB, 256 * MiB);
      const waiting = times(90, () => media.upload(chunks({ count: 1, bytes: MiB }), { headers: { waits: '0' } }));
      await world.until('memory is short', () => budgets[0]!.unreadBytes > 16 * MiB);
      // The order of the queue makes this call wait until the others have had their turn.
      expect(await media.put(Buffer.alloc(2 * MiB))).to.equal(2 * MiB);
      expect(await media.upload(chunks({ count: 5_000, bytes: 100 }))).to.equal(5_000);
      expect(await media.uploadNamed({ request: 'a', messages: chunks({ count: 3, bytes: MiB }) })).to.equal(3);
      state.proceed();
      expect(await waiting).to.deep.equal(Array(90).fill(1));
    });

    it('rejects an upload beyond its limit of calls before the handler starts, also while it accepts no messages', async () => {
      const { media, state } = await start(16 * MiB, 256 * MiB, { limits: { callsPerPeerMax: 12 } });
      const upload = (bytes: number) => media.upload(chunks({ count: 1, bytes }), { headers: { waits: '0' } });
      const results = Array.from({ length: 4 }, () => upload(MiB));
      await world.until('the window is closed', () => budgets[0]!.unreadBytes > 4 * MiB);
      await media.get(1);
      results.push(...Array.from({ length: 8 }, () => upload(KiB)));
      await world.until('all have started', () => world.rpc.load === 12);
      expect(originalError(await failureOf(upload(KiB)))).to.include({ reason: 'OVERLOADED', maybeExecuted: false });
      state.proceed();
      expect(await Promise.all(results)).to.deep.equal(Array(12).fill(1));
    });

    it('counts waiting replies with their compressed size', async () => {
      const { media } = await start(8 * MiB, 64 * MiB, { compression: { aboveBytes: 0 } });
      const counts = await times(40, () => countChecked(media.download({ count: 1, bytes: MiB })));
      expect(counts).to.deep.equal(Array(40).fill(1));
    });

    it('frees the messages of an ended stream that the program has dropped', async () => {
      const { media, state } = await start(64 * MiB, 64 * MiB);
      await pauseAfterFirst(media.download({ count: 48, bytes: 64 * KiB })).then(async (rest) => {
        await world.until('all has arrived', () => state.ended === 1 && budgets[1]!.unreadBytes > 47 * 64 * KiB);
        return rest.length;
      });
      await world.until('it is collected', () => {
        collectGarbage();
        return budgets[1]!.unreadBytes === 0;
      });
    });

    it('fails paused uploads, and not the calls whose handlers read', async () => {
      const { media, state, warnings } = await start(16 * MiB, 256 * MiB);
      const shape = { count: 4, bytes: 128 * KiB };
      const paused: Promise<string>[] = [];
      // One at a time, because the partial messages of a burst could fill so small a budget, and fail any call.
      for (let count = 1; count <= 100; count += 1) {
        const upload = outcomeWithCause(media.upload(chunks(shape), { headers: { waits: '1' } }));
        let ending: string | undefined;
        void upload.then((result) => {
          ending = result;
        });
        paused.push(upload);
        await world.until('its handler has paused', () => state.paused === count || ending !== undefined);
        expect(state.paused, ending).to.equal(count);
      }
      await world.until('a rejection', () => warnings.includes(REJECTED));
      expect(await media.upload(chunks({ ...shape, count: 64 }))).to.equal(64);
      expect(await media.put(Buffer.alloc(3 * MiB))).to.equal(3 * MiB);
      state.proceed();
      expect(new Set(await Promise.all(paused))).to.deep.equal(
        new Set(['ok', 'OVERLOADED: the messages of slow readers']),
      );
      expect(world.rpc.counters.refusedOverload).to.be.above(0);
    });

    it('rejects only the upload whose partial message it cannot hold', async () => {
      const { media } = await start(3 * MiB, 256 * MiB);
      const upload = (bytes: number) => outcomeWithCause(media.upload(chunks({ count: 1, bytes })));
      expect(await upload(3.5 * MiB)).to.equal('OVERLOADED: partially received messages');
      expect(await upload(128 * KiB)).to.equal('ok');
    });

    describe('with two connections of one certificate', () => {
      /** Pauses uploads until the certificate has no room for another chunk. */
      async function fillMemory({ media }: Awaited<ReturnType<typeof start>>): Promise<Promise<string>[]> {
        const paused: Promise<string>[] = [];
        for (let at = 1; at <= 8; at += 1) {
          paused.push(outcome(media.upload(chunks({ count: 2, bytes: MiB - KiB }), { headers: { waits: '1' } })));
          await world.until('its second chunk is unread', () => budgets[0]!.unreadBytes > at * (MiB - KiB));
        }
        return paused;
      }

      it('fails only the paused uploads that free memory, and not an upload whose handler reads', async () => {
        const started = await start(16 * MiB, 256 * MiB);
        const tiny = started.media.upload(chunks({ count: 3, bytes: 10 }), { headers: { waits: '1' } });
        await world.until('it is paused', () => started.state.paused === 1 && budgets[0]!.unreadBytes > 0);
        const paused = await fillMemory(started);
        const replica = serviceClient(Media, world.channel(started.options));
        expect(await replica.upload(chunks({ count: 3, bytes: MiB }))).to.equal(3);
        started.state.proceed();
        expect(await Promise.all(paused)).to.include('OVERLOADED');
        expect(await tiny).to.equal(3);
      });

      it('discards the unread messages of a lost connection for an upload whose handler reads', async () => {
        const started = await start(16 * MiB, 256 * MiB);
        const replica = serviceClient(
          Media,
          world.channel({ ...started.options, endpoint: await open('client', 'c1') }),
        );
        const paused = await fillMemory(started);
        await world.clientEndpoint.close();
        expect(await Promise.all(paused)).not.to.include('ok');
        await world.until('the worker has noticed', () => budgets[0]!.unreadBytes === 0);
        expect(await replica.upload(chunks({ count: 3, bytes: MiB }))).to.equal(3);
      });
    });

    it('counts the messages that the handlers of failed uploads still hold, and keeps room for other calls', async () => {
      const { media, state } = await start(16 * MiB, 256 * MiB);
      const uploads: Promise<string>[] = [];
      for (let at = 0; at < 24; at += 1) {
        uploads.push(outcome(media.upload(chunks({ count: 2, bytes: MiB }), { headers: { waits: '1' } })));
        expect(await media.put(Buffer.alloc(2 * MiB))).to.equal(2 * MiB);
      }
      expect(state.paused).to.be.within(8, 16);
      state.proceed();
      expect(await Promise.all(uploads)).to.include('OVERLOADED');
    });

    it('rejects single small requests that it cannot hold', async () => {
      const { media } = await start(64 * MiB, 8 * MiB);
      expect(new Set(await times(600, () => outcome(media.put(Buffer.alloc(40 * KiB)))))).to.deep.equal(
        new Set(['ok', 'OVERLOADED']),
      );
    });

    it('rejects a message that is larger than all its memory, in either direction', async () => {
      const { media } = await start(64 * MiB, 3.5 * MiB);
      expect(await outcome(media.put(Buffer.alloc(3.9 * MiB)))).to.equal('OVERLOADED');
      expect(await outcome(media.get(3.5 * MiB))).to.equal('OVERLOADED');
      expect(await outcome(media.get(100 * KiB))).to.equal('ok');
    });

    it('serves another certificate beside a peer that announces credit and never reads', async () => {
      const { options, warnings, state } = await start(16 * MiB, 256 * MiB);
      const raw = await RawClient.connect(world);
      raw.handler.serve = ({ stream }) => stream?.pause();
      // Without answers to its probes, the server sends hardly anything.
      raw.send(
        raw.control,
        preamble(STREAM_KIND.CONTROL_LANE, 0),
        hello({ windowBytes: 2 ** 31, features: ['delay'] }),
      );
      raw.send(raw.lane(), ...Array.from({ length: 100 }, (_, at) => request('media.getLater', at + 1, MiB)));
      await world.until('all handlers run', () => world.rpc.inFlight === 100);
      state.proceed();
      await world.until('a rejection', () => warnings.includes(REJECTED));
      const other: Endpoint = await open('client', 'c2');
      const media = serviceClient(
        Media,
        world.channel({ ...options, endpoint: other, identity: testIdentity('client', 'c2') }),
      );
      expect(await countChecked(media.download({ count: 8, bytes: MiB }))).to.equal(8);
    });
  });
}
