import { Socket } from 'node:dgram';
import { expect } from 'chai';
import { Prng, silentLogger } from '../../../../src/base/index.js';
import { Cluster, clientStream, defineService, implement, serverStream } from '../../../../src/index.js';
import { sample } from '../../../support/sample.js';

const GiB = 2 ** 30;
const TOTAL_BYTES = 3 * GiB;
const CHUNK = Buffer.alloc(65_536, 1);
/** More than the 4,096 streams whose ids are short, so quiche 0.18 can stall unless the connection is replaced. */
const EARLIER_STREAMS = 5_000;
/** Without progress for this long, a transfer has stalled. */
const STALLED_MS = 120_000;

const Files = defineService('files', {
  upload: clientStream<Uint8Array, number>(),
  download: serverStream<number, Uint8Array>(),
});

describe('a transfer of 3 GiB on a used, lossy connection', () => {
  const { emit } = Socket.prototype;

  afterEach(() => {
    Socket.prototype.emit = emit;
  });

  for (const direction of sample(['upload', 'download'] as const)) {
    it(`does not stall as ${direction === 'upload' ? 'an' : 'a'} ${direction}`, async function () {
      this.timeout(30 * 60_000);
      const random = new Prng(process.env.SEED ?? 'gigabytes');
      const progress = { bytes: 0, atMs: 0, lost: 0, isDone: false };
      // The fault needs an offset from 1 GiB and a full congestion window, so the loss begins there.
      Socket.prototype.emit = function (this: Socket, event: string, ...values: unknown[]): boolean {
        const isLost = event === 'message' && progress.bytes > GiB && random.chance(0.02);
        if (isLost) progress.lost += 1;
        return isLost || Reflect.apply(emit, this, [event, ...values]);
      };
      const count = async (chunks: AsyncIterable<Uint8Array>): Promise<number> => {
        let bytes = 0;
        for await (const { length } of chunks) {
          bytes += length;
          if (length === CHUNK.length) Object.assign(progress, { bytes, atMs: performance.now() });
        }
        return bytes;
      };
      const services = [implement(Files, { upload: count, download: chunksOf })];
      // With `auto`, a slow handshake could cause BBR and then a new connection, which would hide the fault.
      const transport = { protocol: 'quic', congestionControl: 'cubic', datagramBytesMax: 1_350 } as const;
      await using cluster = await Cluster.local({ workers: 1, services, transport, logger: silentLogger });
      const files = (await cluster.client()).service(Files);
      const options = { timeoutMs: 0 };
      const transfer = (bytes: number): Promise<number> =>
        direction === 'upload' ? files.upload(chunksOf(bytes), options) : count(files.download(bytes, options));
      // Small streams of all sizes vary the room that is left in the congestion window.
      const small = (): Promise<number> => transfer(1 + random.int(900));
      for (let opened = 0; opened < EARLIER_STREAMS; opened += 50) await Promise.all(Array.from({ length: 50 }, small));

      progress.atMs = performance.now();
      const large = transfer(TOTAL_BYTES).finally(() => {
        progress.isDone = true;
      });
      const accompany = async (): Promise<void> => {
        while (!progress.isDone) {
          const stalled = `stalled at ${progress.bytes} bytes with seed ${random.seed}`;
          expect(performance.now() - progress.atMs, stalled).to.be.below(STALLED_MS);
          await small();
        }
      };
      const [bytes] = await Promise.all([large, ...Array.from({ length: 4 }, accompany)]);
      expect(bytes).to.equal(TOTAL_BYTES);
      expect(progress.lost).to.be.above(0);
    });
  }
});

async function* chunksOf(bytes: number): AsyncGenerator<Uint8Array> {
  for (let left = bytes; left > 0; left -= CHUNK.length) yield CHUNK.subarray(0, left);
}
