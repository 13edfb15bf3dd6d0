/** Sources that wait for real I/O or a garbage collection, which virtual time would outrun. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, createWriteStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect } from 'chai';
import { Cluster, clientStream, defineService, implement, serverStream, silentLogger } from '../../../src/index.js';
import type { ServerInterceptor } from '../../../src/rpc/index.js';
import { collectGarbage } from '../../support/heap.js';
import { skip } from '../../support/skip.js';
import { until } from '../cluster/support.js';

const Files = defineService('files', {
  store: clientStream<Uint8Array, string>(),
  storeText: clientStream<string, string>(),
  load: serverStream<null, Uint8Array>(),
});

const textOf = async (chunks: AsyncIterable<Uint8Array>) => String(await buffer(chunks));

describe('a source with real I/O', () => {
  const server = createServer((_request, response) => response.setHeader('connection', 'close').end('abc'));
  let isCollected = false;
  const responses = new FinalizationRegistry(() => {
    isCollected = true;
  });
  let cluster: Cluster;
  let folder: string;

  async function fetchBody() {
    const response = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
    responses.register(response, undefined);
    return response.body!;
  }

  async function afterCollection<Value>(value: Value): Promise<Value> {
    await until(() => {
      collectGarbage();
      return isCollected;
    });
    // The finalizer of `fetch` may run after this file's.
    for (let i = 0; i < 10; i++) await nextIteration();
    return value;
  }

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'flotilla-'));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const delayDownloads: ServerInterceptor = (next, { name }) =>
      name === 'files.load' ? (input, context) => afterCollection(next(input, context)) : next;
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    await cluster.addWorker({
      services: [implement(Files, { store: textOf, storeText: text, load: fetchBody as never })],
      interceptors: [delayDownloads],
    });
  });
  beforeEach(() => {
    isCollected = false;
  });
  after(async () => {
    server.close();
    await cluster.close();
    rmSync(folder, { recursive: true });
  });

  it('uploads the body of a fetch whose response is garbage collected while the call waits', async () => {
    const client = await cluster.client({ interceptors: [(next) => (request) => afterCollection(request).then(next)] });
    expect(await client.service(Files).store(await fetchBody())).to.equal('abc');
  });

  it('downloads such a body from a handler', async () => {
    const client = await cluster.client();
    expect(await textOf(client.service(Files).load(null))).to.equal('abc');
  });

  it('uploads the rest of a file whose header the program has read', async () => {
    const client = await cluster.client();
    const path = new URL(import.meta.url);
    for (const watch of [() => undefined, (file: Readable) => file.pipe(createHash('sha256'))]) {
      const file = createReadStream(path, { highWaterMark: 1_024 });
      await once(file, 'readable');
      const header = String(file.read(6));
      await nextIteration();
      watch(file);
      expect(header + (await client.service(Files).store(file))).to.equal(readFileSync(path, 'utf8'));
    }
  });

  for (const encoding of ['utf8', 'utf16le', 'base64'] as const) {
    it(`uploads a piped file whose header the program has read and put back, in ${encoding}`, async () => {
      const client = await cluster.client();
      const path = join(folder, encoding);
      writeFileSync(path, 'ファイル'.repeat(999));
      const file = createReadStream(path, { highWaterMark: 1_024, encoding });
      await once(file, 'readable');
      file.unshift(file.read(4), encoding);
      await until(() => file.bytesRead > 1_024 || file.readableLength >= 1_024);
      await nextIteration();
      file.pipe(createHash('sha256'));
      expect(await client.service(Files).storeText(file)).to.equal(readFileSync(path, encoding));
    });
  }

  it('uploads what a named pipe delivers after the call, although a listener has had its start', async function () {
    if (process.platform === 'win32') skip(this, 'Windows has no mkfifo');
    const client = await cluster.client();
    const path = join(folder, 'live');
    execFileSync('mkfifo', [path]);
    const [live, producer] = [createReadStream(path), createWriteStream(path)];
    live.on('data', () => undefined);
    producer.write('old');
    await once(live, 'data');
    const stored = client.service(Files).store(live);
    producer.end('new');
    expect(await stored).to.equal('new');
  });
});
