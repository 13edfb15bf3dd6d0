import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import { Cluster, type ClusterClient, implement, inThreads, silentLogger } from '../../../src/index.js';
import type { ClientInterceptor, RpcServer } from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { Site } from '../http/support.js';
import { Pooled, Store } from './drain-handlers.js';
import { until } from './support.js';

const SMALL = randomBytes(100_000);
const LARGE = randomBytes(LIMITS.resendBytesMax + 1_000_000);
const CHUNK_BYTES = 32 * 1024;

function* chunksOf(data: Buffer): Generator<Uint8Array> {
  const buffer = Buffer.alloc(CHUNK_BYTES);
  for (let at = 0; at < data.length; at += CHUNK_BYTES) yield buffer.subarray(0, data.copy(buffer, 0, at));
}

const copiesOf = (data: Buffer): Uint8Array[] => Array.from(chunksOf(data), (chunk) => Buffer.from(chunk));

const passOn: ClientInterceptor = (next) => (request) => {
  async function* messages(): AsyncGenerator<unknown> {
    yield* request.input as AsyncIterable<unknown>;
  }
  return next({ ...request, input: messages() });
};

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`an upload that meets a draining worker over ${protocol}`, () => {
    const site = new Site();
    let starts = 0;
    let cluster: Cluster;
    let client: ClusterClient;
    let draining: RpcServer;

    before(async () => {
      const store = implement(Store, {
        async digest(chunks) {
          starts += 1;
          const hash = createHash('sha256');
          for await (const chunk of chunks) hash.update(chunk);
          return hash.digest('hex');
        },
      });
      const balancing = { strategy: 'roundRobin' } as const;
      const options = { logger: silentLogger, transport: { protocol }, balancing };
      cluster = await Cluster.local({ workers: 2, services: [store], ...options });
      site.cluster = cluster;
      client = await cluster.client();
      await grantToWorkers(client.admin, ['call:store.*']);
      const handlers = new URL('./drain-handlers.js', import.meta.url);
      await cluster.addWorker({ services: [inThreads(Pooled, handlers, { threads: 1 })] });
      await until(() => client.workers().length === 3);
      draining = (cluster.workers[0] as unknown as { readonly server: RpcServer }).server;
    });
    after(() => site.close());

    /** Uploads until the first worker has rejected an attempt. It drains without a notice, as if that were still on its way. */
    async function expectMoved(data: Buffer, upload: (data: Buffer) => Promise<string>): Promise<void> {
      draining.draining = false;
      const { callsStarted, refusedDraining } = draining.counters;
      // A hello would report the drain, so the connections are opened first.
      while (draining.counters.callsStarted < callsStarted + 2) await upload(SMALL.subarray(0, 1));
      draining.draining = true;
      while (draining.counters.refusedDraining === refusedDraining) {
        starts = 0;
        expect(await upload(data)).to.equal(createHash('sha256').update(data).digest('hex'));
        expect(starts).to.equal(1);
      }
      draining.draining = false;
    }

    it('moves with an array', () => expectMoved(SMALL, (data) => client.service(Store).digest(copiesOf(data))));

    it('moves with a Node.js stream', () =>
      expectMoved(SMALL, (data) => client.service(Store).digest(Readable.from(copiesOf(data)))));

    it('moves with a large generator that reuses its buffer', () =>
      expectMoved(LARGE, (data) => client.service(Store).digest(chunksOf(data))));

    it('moves through an interceptor', async () => {
      const intercepted = await cluster.client({ interceptors: [passOn] });
      await expectMoved(SMALL, (data) => intercepted.service(Store).digest(Readable.from(copiesOf(data))));
    });

    it('moves when a pooled handler makes it', () =>
      expectMoved(SMALL, (data) => client.service(Pooled).forward(chunksOf(data))));

    it('moves with the body of an HTTP request', async () => {
      const url = await site.gateway({ services: [Store] }, client);
      await expectMoved(SMALL, async (body) => {
        const headers = { 'content-type': 'application/octet-stream' };
        return (await (await fetch(`${url}/store/digest`, { method: 'POST', headers, body })).json()) as string;
      });
    });
  });
}
