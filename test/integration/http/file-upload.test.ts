import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect } from 'chai';
import { encodeEnvelope } from '../../../src/http/browser/envelope.js';
import { createClient, stringifyMessage } from '../../../src/http/browser/index.js';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import { Cluster, type ClusterClient, silentLogger } from '../../../src/index.js';
import { Files, files, sha256Of } from './files.js';
import { all, failure } from './support.js';

const MIB = 2 ** 20;

describe('a file that the browser client uploads', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    cluster = await Cluster.local({ workers: 1, services: [files], logger: silentLogger });
    client = await cluster.client();
  });
  after(() => cluster.close());

  /** @param change replaces parts of each request on its way to the gateway */
  function filesBehind(options: Partial<GatewayOptions> = {}, change = (_: RequestInit): RequestInit => ({})) {
    const gateway = createGateway(client, { services: [Files], logger: silentLogger, ...options });
    const fetch = (url: string, init: RequestInit) =>
      gateway(new Request(url, { ...init, ...change(init), duplex: 'half' }));
    return createClient({ url: 'http://localhost', fetch }).service(Files);
  }

  function declaring(sizeBytes: number): () => RequestInit {
    const type = 'application/connect+json';
    return () => ({ headers: { 'content-type': type, accept: `${type}; bytes=${sizeBytes}` } });
  }

  it('has the same content type as other streams, and accepts any response', async () => {
    let sent = new Headers();
    const { put } = filesBehind({}, ({ headers }) => {
      sent = new Headers(headers);
      return {};
    });
    await put(byteStream(randomBytes(10), 10));
    expect(sent.get('content-type')).to.equal('application/connect+json');
    expect(sent.get('accept')).to.equal('*/*, application/connect+json; bytes=10; request=false');
  });

  it('fails if it is shorter than its declared size', async () => {
    const error = await failure(filesBehind({}, declaring(11)).put(byteStream(randomBytes(10), 10)));
    expect(String(error)).to.include('the upload ends after 10 of 11 bytes');
  });

  it('fails if its request alone exceeds uploadBytesMax', async () => {
    const { putAs } = filesBehind({ uploadBytesMax: 1_000 });
    const error = await failure(putAs({ request: 'x'.repeat(1_000), messages: byteStream(randomBytes(10), 10) }));
    expect(error).to.include({ message: "the upload exceeds the gateway's uploadBytesMax of 1000" });
  });

  it("arrives whole in Chromium's chunks of 2 MiB", async () => {
    const file = randomBytes(5_000_000);
    expect(await filesBehind().put(byteStream(file, 2 * MIB))).to.include({ sha256: sha256Of(file) });
  });

  it('arrives whole after a request, from a Node.js stream, and through a gateway that knows only the name', async () => {
    const file = randomBytes(3_000);
    for (const services of [[Files], ['files.*']]) {
      const { put, putAs } = filesBehind({ services, messageBytesMax: 100 });
      const reply = await putAs({ request: { name: 'a' }, messages: byteStream(file, 1_000) });
      expect(reply).to.deep.include({ request: { name: 'a' }, sha256: sha256Of(file) });
      expect(await put(Readable.from([file], { objectMode: false }))).to.include({ sha256: sha256Of(file) });
    }
  });

  it('arrives whole wherever the network divides its base64', async () => {
    for (const packetBytes of [1, 2, 3, 5, 17]) {
      const { put } = filesBehind({ messageBytesMax: 20 }, ({ body }) => ({ body: inPackets(body, packetBytes) }));
      for (const size of [30, 31, 32, 33]) {
        const file = randomBytes(size);
        expect(await put(byteStream(file, 16 + (size % 3)))).to.include({ sha256: sha256Of(file) });
      }
    }
  });

  it('keeps the chunks that fit in a message, also with a raised limit', async () => {
    expect((await filesBehind().put(byteStream(randomBytes(800_000), 786_420))).sizes).to.eql([786_420, 13_580]);
    const { put } = filesBehind({ messageBytesMax: '2MiB' });
    expect((await put(byteStream(randomBytes(MIB + 1), MIB))).sizes).to.eql([MIB, 1]);
  });

  it('may be empty, or text', async () => {
    const { put } = filesBehind();
    expect((await put(byteStream(new Uint8Array(), 1))).sizes).to.eql([]);
    expect((await put(Readable.from(['text'], { objectMode: false, encoding: 'utf8' }))).sizes).to.eql([4]);
  });

  it('may have exactly uploadBytesMax, and beyond that fails with the name of the limit', async () => {
    const limits = { uploadBytesMax: 10_000, messageBytesMax: 1_000 };
    for (const { putAs } of [filesBehind(limits), filesBehind(limits, declaring(1))]) {
      for (const chunkBytes of [100, 4_000]) {
        const upload = (size: number) => putAs({ request: {}, messages: byteStream(randomBytes(size), chunkBytes) });
        await upload(10_000);
        expect(await failure(upload(10_001))).to.include({
          code: 'RESOURCE_EXHAUSTED',
          reason: 'MESSAGE_TOO_LARGE',
          message: "the upload exceeds the gateway's uploadBytesMax of 10000",
        });
      }
    }
  });

  it('does not lift the limits of other messages', async () => {
    const { put, putAs } = filesBehind({ messageBytesMax: 100 });
    const large = new Uint8Array(100);
    for (const upload of [
      () => put([large]),
      () => put(streamOf([large])),
      () => putAs({ request: 'x'.repeat(100), messages: byteStream(large, 10) }),
      () => putAs({ request: large, messages: byteStream(large, 10) }),
    ]) {
      expect(await failure(upload())).to.include({
        message: "the message exceeds the gateway's messageBytesMax of 100",
      });
    }
    const body = Buffer.concat(
      [Uint8Array.of(1), 'uncounted'].map((each) => encodeEnvelope(0, stringifyMessage(each))),
    );
    const forged = filesBehind({}, () => ({ body })).put(byteStream(large, 10));
    expect(await failure(forged)).to.include({ reason: 'MESSAGE_UNDECODABLE' });
  });

  it('can be downloaded in chunks above messageBytesMax', async () => {
    const chunks = await all(filesBehind().get([2 * MIB, 1]));
    expect(chunks.map(sha256Of)).to.eql([Buffer.alloc(2 * MIB, 0), Buffer.of(1)].map(sha256Of));
  });
});

/** As `file.stream()` returns it. */
function byteStream(file: Uint8Array, chunkBytes: number): ReadableStream<Uint8Array> {
  return new ReadableStream({
    type: 'bytes',
    start(controller) {
      for (const chunk of chunksOf(file, chunkBytes)) controller.enqueue(chunk);
      controller.close();
    },
  });
}

function streamOf(messages: Uint8Array[]): ReadableStream<Uint8Array> {
  return Readable.toWeb(Readable.from(messages)) as ReadableStream<Uint8Array>;
}

async function* inPackets(body: RequestInit['body'], packetBytes: number): AsyncGenerator<Uint8Array> {
  yield* chunksOf(new Uint8Array(await new Response(body).arrayBuffer()), packetBytes);
}

function* chunksOf(bytes: Uint8Array, chunkBytes: number): Generator<Uint8Array<ArrayBuffer>> {
  for (let at = 0; at < bytes.length; at += chunkBytes) yield new Uint8Array(bytes.subarray(at, at + chunkBytes));
}
