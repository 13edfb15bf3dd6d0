import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage, request, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import { expect } from 'chai';
import { WebSocket } from 'ws';
import { getClient } from '../../../examples/web-front/client.js';
import { media } from '../../../examples/web-front/handlers.js';
import { POST } from '../../../examples/web-front/routes.js';
import { createFront } from '../../../examples/web-front/server.js';
import { type CallContext, Cluster, type ServerInterceptor, silentLogger, type Worker } from '../../../src/index.js';
import { until } from '../../process/cli/flotilla.js';
import { sha256Of } from './files.js';
import { failure } from './support.js';

describe('the example of a web front', () => {
  let folder: string;
  let cluster: Cluster;
  let worker: Worker;
  let server: Server;
  let url: string;
  /** The calls of the current test, and the replies that their handlers have produced. */
  let calls: CallContext[];
  let produced: number;

  const watch: ServerInterceptor = (next) => (input, context) => {
    calls.push(context);
    const result = next(input, context);
    return /download|captions/.test(context.method) ? counted(result as AsyncIterable<unknown>) : result;
  };
  async function* counted(replies: AsyncIterable<unknown>): AsyncGenerator<unknown> {
    for await (const reply of replies) {
      produced += 1;
      yield reply;
    }
  }
  const addWorker = () => cluster.addWorker({ interceptors: [watch] });

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'flotilla-front-'));
    cluster = await Cluster.local({ workers: 0, services: [media], logger: silentLogger });
    worker = await addWorker();
    const { ca, cert, key } = await cluster.tls('client', 'client');
    for (const [name, pem] of Object.entries({ 'ca.crt': ca, 'client.crt': cert, 'client.key': key })) {
      writeFileSync(join(folder, name), pem, { mode: 0o600 });
    }
    Object.assign(process.env, { DIRECTORS: cluster.addresses[0], MEDIA_DIR: join(folder, 'media') });
    // The first connection fails, and the example must not remember that.
    process.env.CERTS_DIR = join(folder, 'missing');
    await failure(getClient());
    process.env.CERTS_DIR = folder;
    server = createFront().listen(0, '127.0.0.1');
    await once(server, 'listening');
    url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  });
  beforeEach(() => {
    calls = [];
    produced = 0;
  });
  after(async () => {
    server.close().closeAllConnections();
    await (await getClient()).close();
    await cluster.close();
    for (const name of ['DIRECTORS', 'MEDIA_DIR', 'CERTS_DIR']) delete process.env[name];
    rmSync(folder, { recursive: true });
  });

  async function upload(body: Uint8Array): Promise<string> {
    return ((await (await fetch(url, { method: 'POST', body })).json()) as { id: string }).id;
  }

  async function openSession(): Promise<{ socket: WebSocket; captions: string[] }> {
    const socket = new WebSocket(url);
    const captions: string[] = [];
    socket.on('message', (data, isBinary) => captions.push(isBinary ? 'binary' : String(data)));
    await once(socket, 'open');
    return { socket, captions };
  }

  it('keeps its client when the module is loaded again', async () => {
    const reloaded = await import(new URL('../../../examples/web-front/client.js?reloaded', import.meta.url).href);
    expect(reloaded.getClient).to.not.equal(getClient);
    expect(await reloaded.getClient()).to.equal(await getClient());
  });

  it('returns a file as it was uploaded, and 404 for any other id', async () => {
    for (const file of [randomBytes(6_000_000), Buffer.of()]) {
      const response = await fetch(`${url}?id=${await upload(file)}`);
      expect(sha256Of(new Uint8Array(await response.arrayBuffer()))).to.equal(sha256Of(file));
    }
    expect((await fetch(`${url}?id=../client.crt`)).status).to.equal(404);
  });

  it('cancels an upload whose sender disconnects, and stores nothing', async () => {
    await upload(Buffer.of(1));
    const stored = () => readdirSync(join(folder, 'media')).length;
    const before = stored();
    const sending = request(url, { method: 'POST', headers: { 'content-length': 100 } }).on('error', () => undefined);
    sending.write('the beginning');
    await until(() => stored() > before);
    sending.destroy();
    await until(() => calls.at(-1)!.signal.aborted && stored() === before);
  });

  it('stores no body that middleware has cut, and none whose length is unknown', async () => {
    await upload(Buffer.of(1));
    const stored = () => readdirSync(join(folder, 'media')).length;
    const before = stored();
    const post = (headers: Record<string, string>) => POST(new Request(url, { method: 'POST', body: 'cut', headers }));
    expect(String(await failure(post({ 'content-length': '100' })))).to.include('the body has 3 of its 100 bytes');
    expect((await post({})).status).to.equal(411);
    await until(() => stored() === before);
  });

  it('pauses a download that is not read, and cancels it when its reader disconnects', async () => {
    const chunkCount = 640;
    const id = await upload(Buffer.alloc(chunkCount * 65_536));
    const [response] = (await once(get(`${url}?id=${id}`), 'response')) as [IncomingMessage];
    expect(await settled(() => produced)).to.be.below(chunkCount);
    expect(calls.at(-1)!.signal.aborted).to.equal(false);
    response.destroy();
    await until(() => calls.at(-1)!.signal.aborted);
  });

  it('loses and repeats no message of a busy session while its workers are replaced', async () => {
    const { socket, captions } = await openSession();
    let sent = 0;
    const send = () => socket.send(`phrase ${sent++}`);
    // Each caption causes another phrase, so 200 are always on their way.
    socket.on('message', send);
    while (sent < 200) send();
    for (let deploy = 1; deploy <= 3; deploy++) {
      const answered = captions.length;
      await until(() => calls.length >= deploy && captions.length > answered + 400);
      const old = worker;
      worker = await addWorker();
      await old.drain();
    }
    socket.off('message', send);
    await until(() => captions.length >= sent || socket.readyState !== WebSocket.OPEN);
    expect(captions).to.deep.equal(Array.from({ length: sent }, (_, index) => `PHRASE ${index}`));
    expect(produced, 'the phrases that workers have handled').to.equal(sent);
    expect(calls.length).to.be.at.least(3);
    socket.close();
  });

  it('keeps a quiet session, and its next message, while there is no worker', async () => {
    const { socket, captions } = await openSession();
    socket.send('before');
    await until(() => captions.length === 1);
    await worker.drain();
    socket.send('during');
    worker = await addWorker();
    socket.send('after');
    await until(() => captions.length >= 3 || socket.readyState !== WebSocket.OPEN);
    expect(captions).to.deep.equal(['BEFORE', 'DURING', 'AFTER']);
    socket.close();
  });

  it('cancels the call of a session whose socket is lost', async () => {
    const { socket, captions } = await openSession();
    socket.send('one');
    await until(() => captions.length === 1);
    socket.terminate();
    await until(() => calls.at(-1)!.signal.aborted);
  });

  it('stops reading from a socket that reads no captions, and continues later', async () => {
    const { socket, captions } = await openSession();
    const count = 1_500;
    socket.pause();
    for (let sent = 0; sent < count; sent++) socket.send('x'.repeat(60_000));
    expect(await settled(() => produced)).to.be.below(count);
    expect(socket.bufferedAmount).to.be.above(0);
    socket.resume();
    await until(() => captions.length === count || socket.readyState !== WebSocket.OPEN);
    expect(captions).to.have.length(count);
    socket.close();
  });

  it('closes the socket of a session whose worker crashes', async () => {
    const { socket, captions } = await openSession();
    socket.send('one');
    await until(() => captions.length === 1);
    await Promise.all([once(socket, 'close'), worker.close()]);
    worker = await addWorker();
  });
});

/** Waits until a count is above 0 and has stopped growing. */
async function settled(read: () => number): Promise<number> {
  await until(() => read() > 0);
  for (let before = -1; before !== read(); await wait(300)) before = read();
  return read();
}
