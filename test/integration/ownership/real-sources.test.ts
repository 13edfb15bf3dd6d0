/** Sources that wait for real I/O or a garbage collection, which virtual time would outrun. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createReadStream, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { PassThrough, Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import {
  Cluster,
  clientStream,
  defineService,
  implement,
  reopenable,
  serverStream,
  silentLogger,
} from '../../../src/index.js';
import type { ServerInterceptor } from '../../../src/rpc/index.js';
import { collectGarbage } from '../../support/heap.js';
import { errorOf, until } from '../cluster/support.js';

const Files = defineService('files', {
  store: clientStream<Uint8Array, string>(),
  storeText: clientStream<string, string>(),
  hash: clientStream<Uint8Array, string>(),
  load: serverStream<null, Uint8Array>(),
});

const textOf = async (chunks: AsyncIterable<Uint8Array>) => String(await buffer(chunks));
const hashOf = async (chunks: AsyncIterable<Uint8Array>) =>
  createHash('sha256')
    .update(await buffer(chunks))
    .digest('hex');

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
      services: [implement(Files, { store: textOf, storeText: text, hash: hashOf, load: fetchBody as never })],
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

  it('rejects such a body if the response was collected before the call', async () => {
    const client = await cluster.client();
    const body = await afterCollection(await fetchBody());
    expect((await errorOf(client.service(Files).store(body))).message).to.include('without an await');
  });

  it('downloads such a body from a handler', async () => {
    const client = await cluster.client();
    expect(await textOf(client.service(Files).load(null))).to.equal('abc');
  });

  it('uploads the rest of a file whose header the program has read', async () => {
    const client = await cluster.client();
    const path = new URL(import.meta.url);
    const file = createReadStream(path, { highWaterMark: 1_024 });
    await once(file, 'readable');
    const header = String(file.read(6));
    await nextIteration();
    expect(header + (await client.service(Files).store(file))).to.equal(readFileSync(path, 'utf8'));
  });

  it('uploads the output of a child that exits while the call waits, also through a wrapper', async () => {
    let child: ChildProcess;
    const client = await cluster.client({
      interceptors: [(next) => (request) => once(child, 'exit').then(() => nextIteration().then(() => next(request)))],
    });
    async function* relay(chunks: AsyncIterable<Uint8Array>) {
      yield Buffer.alloc(0);
      yield* chunks;
    }
    for (const wrap of [(output: Readable) => output, Readable.from, ReadableStream.from, relay]) {
      child = spawn('echo', ['abc']);
      expect(await client.service(Files).store(wrap(child.stdout!) as Readable)).to.equal('abc\n');
    }
  });

  it('rejects the output of a child that has exited before the call', async () => {
    const client = await cluster.client();
    const child = spawn('echo', ['abc']);
    await once(child, 'close');
    expect((await errorOf(client.service(Files).store(child.stdout))).message).to.include('was dropped');
  });

  it('rejects a readline interface that has dropped lines, but not one whose header an iterator has read', async () => {
    const { storeText } = (await cluster.client()).service(Files);
    const path = join(folder, 'lines');
    writeFileSync(path, 'a\nb\nc\n');
    const late = createInterface(createReadStream(path));
    await once(late, 'line');
    expect((await errorOf(storeText(late))).message).to.include('was dropped');
    const lines = createInterface(createReadStream(path))[Symbol.asyncIterator]();
    await lines.next();
    expect(await storeText(lines)).to.equal('bc');
  });

  it('splits a chunk of a byte stream that exceeds the size of a message, but no other message', async () => {
    const { hash } = (await cluster.client()).service(Files);
    const content = randomBytes(LIMITS.messageBytesDefault / 2 + 1).toString('hex');
    const form = new FormData();
    form.set('file', new Blob([content]));
    const file = (await new Response(form).formData()).get('file') as File;
    const digest = createHash('sha256').update(content).digest('hex');
    const converted = [
      Readable.from(Buffer.from(content), { objectMode: false }),
      Readable.fromWeb(file.stream().pipeThrough(new TransformStream())),
    ];
    for (const input of [
      file.stream(),
      new PassThrough().end(content),
      reopenable(() => file.stream()),
      ...converted,
    ]) {
      expect(await hash(input as Readable)).to.equal(digest);
    }
    expect((await errorOf(hash([Buffer.from(content)]))).reason).to.equal('MESSAGE_TOO_LARGE');
  });
});
