import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import {
  Cluster,
  clientStream,
  defineService,
  implement,
  serverStream,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { collect } from '../rpc/world.js';

const Media = defineService('media', {
  feed: serverStream<void, string>(),
  report: serverStream<void, string>(),
  forward: unary<string, unknown>(),
  crash: unary<void, void>(),
});
const Store = defineService('store', { put: clientStream<Uint8Array, number>() });
const store = implement(Store, { put: async (chunks) => (await collect(chunks, 1)).length });
const HANDLERS = `
  import { once } from 'node:events';
  import { createReadStream, writeFileSync } from 'node:fs';
  import { PassThrough } from 'node:stream';
  import { clientStream, defineService, implement, onRunnerExit, serverStream, unary } from '${new URL('../../../src/index.js', import.meta.url)}';
  const Store = defineService('store', { put: clientStream() });
  onRunnerExit(() => writeFileSync(new URL('torn-down', import.meta.url), ''));
  export default implement(defineService('media', { feed: serverStream(), report: serverStream(), forward: unary(), crash: unary() }), {
    async *feed(_, { signal }) {
      yield 'first';
      await once(signal, 'abort');
    },
    async *report() {
      const rows = new PassThrough({ objectMode: true }).on('data', () => {});
      setImmediate(() => rows.end('row'));
      yield* ['title', 'columns'];
      yield* rows;
    },
    async forward(path, { client }) {
      const file = createReadStream(path);
      const closed = new Promise((resolve) => file.on('close', resolve));
      const outcome = await client.service(Store).put(file).catch((error) => error.cause.code);
      await closed;
      return outcome;
    },
    crash: () => new Promise(() => setImmediate(function decodeFrame() { throw new Error('bad frame'); })),
  });`;

for (const [where, declare] of [
  ['thread', (module: URL) => inThreads(Media, module, { threads: 1 })],
  ['process', (module: URL) => inProcesses(Media, module, { processes: 1 })],
] as const) {
  describe(`a handler in a ${where}`, () => {
    let folder: string;
    let cluster: Cluster;
    beforeEach(async () => {
      folder = temporaryDirectory();
      const module = pathToFileURL(join(folder, 'handlers.mjs'));
      writeFileSync(module, HANDLERS);
      cluster = await Cluster.local({ workers: 1, services: [declare(module), store], logger: silentLogger });
    });
    afterEach(() => cluster.close());

    it('has the input of its nested call closed, and gets its error', async () => {
      const { forward } = (await cluster.client()).service(Media);
      expect([await forward('/no/such/file'), await forward('/dev/zero')]).to.deep.equal(['ENOENT', 1]);
    });

    it('sends a flowing stream that follows its header', async () => {
      const { report } = (await cluster.client()).service(Media);
      expect(await collect(report())).to.deep.equal(['title', 'columns', 'row']);
    });

    it('with a subscriber runs its teardown when a drain times out', async () => {
      await (await cluster.client()).service(Media).feed()[Symbol.asyncIterator]().next();
      expect(await cluster.workers[0]!.drain({ timeoutMs: 10 })).to.equal(false);
      expect(existsSync(join(folder, 'torn-down'))).to.equal(true);
    });

    it('that crashes leaves its own stack in its job', async () => {
      const job = await jobs(await cluster.client())
        .service(Media)
        .crash();
      await job.result().catch(() => undefined);
      expect(JSON.stringify(await job.status())).to.include('decodeFrame');
    });
  });
}
