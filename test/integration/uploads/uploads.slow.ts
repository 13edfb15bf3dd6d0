import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { PassThrough } from 'node:stream';
import { expect } from 'chai';
import { createClient } from '../../../src/http/browser/index.js';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import {
  Cluster,
  type ClusterClient,
  clientStream,
  type Handler,
  inProcesses,
  inThreads,
  reopenable,
  silentLogger,
  unary,
  unchecked,
  withRequest,
} from '../../../src/index.js';
import { methodRef } from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { all } from '../http/support.js';
import { Albums, albums, photo } from './albums.js';

const MODULE = new URL('./albums.js', import.meta.url);
const PLACES = {
  'the main thread': albums,
  threads: inThreads(Albums, MODULE, { threads: 2 }),
  processes: inProcesses(Albums, MODULE, { processes: 2 }),
};
const BYTES = 'application/octet-stream';
const LINES = 'application/x-ndjson';
const request = { album: 'été' };
const QUERY = `?flotilla-request=${encodeURIComponent(JSON.stringify(request))}`;

for (const [place, implementation] of Object.entries(PLACES)) {
  describe(`an upload to a handler in ${place}`, () => {
    let cluster: Cluster;
    let client: ClusterClient;
    const service = () => client.service(Albums);
    const gateway = (services: GatewayOptions['services'] = [Albums]) =>
      createGateway(client, { services, logger: silentLogger });

    async function post(
      path: string,
      type: string,
      body: string | PassThrough,
      serve = gateway(),
    ): Promise<[number, string]> {
      const init = { method: 'POST', body, headers: { 'content-type': type }, duplex: 'half' } as RequestInit;
      const response = await serve(new Request(`http://localhost/albums/${path}`, init));
      const json = await response.json();
      return [response.status, response.ok ? (json as string) : (json as Error).message];
    }

    before(async () => {
      cluster = await Cluster.local({ workers: 1, services: [implementation], logger: silentLogger });
      client = await cluster.client();
    });
    after(() => cluster.close());

    it('delivers the parsed request and the messages', async () => {
      expect(await service().store({ request, messages: photo() })).to.equal('été: abc');
      expect(await service().store({ request, messages: [] })).to.equal('été: ');
      expect(await service().sum({ request: 'a', messages: [1, 2, 3] })).to.equal('a: 6');
      expect(await all(service().scale({ request: { factor: 2 }, messages: [1, 2] }))).to.deep.equal([2, 4]);
    });

    it('sends the request as it was at the call', async () => {
      const changing = { album: 'before' };
      const reply = service().store({ request: changing, messages: photo() });
      changing.album = 'after';
      expect(await reply).to.equal('before: abc');
    });

    it('has a request in a nested call', async () => {
      expect(await service().forward({ request, messages: photo() })).to.equal('été: abc');
      expect(await service().create('own')).to.equal('own: abc');
    });

    it('rejects an invalid request before the handler starts, and closes the messages', async () => {
      const rejection = { reason: 'INPUT_INVALID', maybeExecuted: false };
      const messages = new PassThrough();
      const closed = once(messages, 'close');
      expect(await errorOf(service().store({ request: { album: '' }, messages }))).to.include(rejection);
      await closed;
      expect(await errorOf(service().sum({ request: 'unknown', messages: [1] }))).to.include(rejection);
    });

    it('reopens the input of a nested call, and closes the abandoned one', async () => {
      expect(await service().retry(null)).to.deep.equal({ reply: 'abc', areClosed: [true, true] });
    });

    it('rejects an input that a failed nested call has buffered', async () => {
      expect(await service().reuse([Buffer.alloc(9)])).to.deep.equal(Array(3).fill('INPUT_INVALID'));
    });

    it('rejects an input that a failed call has buffered through an interceptor', async () => {
      async function* wrap(input: unknown): AsyncGenerator<Uint8Array> {
        yield* input as Iterable<Uint8Array>;
      }
      const wrapping = await cluster.client({
        interceptors: [(next) => (call) => next({ ...call, input: wrap(call.input) })],
      });
      const input = [Buffer.alloc(9), Buffer.from('rest')].values();
      for (const reason of ['MESSAGE_TOO_LARGE', 'INPUT_INVALID']) {
        expect(await errorOf(wrapping.service(Albums).buffered(input))).to.include({ reason });
      }
    });

    it('fails with the error of a file that cannot be opened', async () => {
      const messages = reopenable(() => createReadStream(new URL('./missing', import.meta.url)));
      expect((await errorOf(service().fragile(messages))).cause).to.include({ code: 'ENOENT' });
    });

    it('names what is wrong with an input', async () => {
      // @ts-expect-error: a message has the wrong type
      const wrongMessage = service().sum({ request: 'a', messages: [1, 'two'] });
      expect((await errorOf(wrongMessage)).message).to.include('(in message 2)');
      // @ts-expect-error: the request has the wrong type
      const wrongRequest = service().store({ request: { album: 1 }, messages: [] });
      expect((await errorOf(wrongRequest)).message).to.include('album: ');
      // @ts-expect-error: the request is missing
      expect((await errorOf(service().sum([1]))).message).to.include('takes { request, messages }');
      const messages = createReadStream(new URL('./missing', import.meta.url));
      expect((await errorOf(service().store({ request, messages }))).cause).to.include({ code: 'ENOENT' });
    });

    it('takes the first message as the request from an untyped caller', async () => {
      const sum = methodRef(Albums, 'sum');
      expect(await client.clientStream(sum, ['a', 1, 2])).to.equal('a: 3');
      expect((await errorOf(client.clientStream(sum, []))).message).to.include('without its request');
    });

    it('has a request over HTTP, whether the gateway has the definition or the name', async () => {
      for (const serve of [gateway(), gateway(['albums.*'])]) {
        expect(await post(`store${QUERY}`, BYTES, 'abc', serve)).to.deep.equal([200, 'été: abc']);
        expect(await post('sum', LINES, '"a"\n1\n2', serve)).to.deep.equal([200, 'a: 3']);
        expect(await post('sum?flotilla-request="a"', LINES, '1\n2', serve)).to.deep.equal([200, 'a: 3']);
        const browser = createClient({ url: 'http://localhost', fetch: (url, init) => serve(new Request(url, init)) });
        expect(await browser.service(Albums).store({ request, messages: photo() })).to.equal('été: abc');
      }
    });

    it('passes more stalled HTTP senders than there are runners, if it is buffered', async () => {
      const serve = gateway(['albums.*']);
      const senders = [1, 2, 3].map(() => new PassThrough());
      const slow = senders.map((sender) => post('buffered', BYTES, sender, serve));
      for (const sender of senders) sender.write('a');
      expect(await post('buffered', BYTES, 'quick', serve)).to.deep.equal([200, 'quick']);
      for (const sender of senders) sender.end('b');
      expect(await Promise.all(slow)).to.deep.equal(senders.map(() => [200, 'ab']));
    });

    it('answers 413 beyond its own bufferBytesMax, but not beyond that of a nested call', async () => {
      const message = 'the input of albums.buffered exceeds its bufferBytesMax of 8';
      for (const serve of [gateway(), gateway(['albums.*'])]) {
        expect(await post('buffered', BYTES, 'far too large', serve)).to.deep.equal([413, message]);
        expect((await post('relay', BYTES, 'far too large', serve))[0]).to.equal(400);
      }
    });

    it('rejects a missing, unreadable, invalid or unexpected request over HTTP', async () => {
      for (const [path, type, problem] of [
        ['store', BYTES, 'needs a request'],
        ['store', LINES, 'needs a request'],
        ['store?flotilla-request={', BYTES, 'cannot be read'],
        ['store?flotilla-request={}', BYTES, 'album: '],
        [`plain${QUERY}`, BYTES, 'takes no request'],
      ] as const) {
        const [status, message] = await post(path, type, '');
        expect(message).to.include(problem);
        expect(status).to.equal(400);
      }
    });
  });
}

// biome-ignore lint/suspicious/noExplicitAny: a plain upload handler must compile for a method of any type
((chunks: AsyncIterable<unknown>) => all(chunks)) satisfies Handler<any>;

describe('withRequest', () => {
  it('needs a method with an input stream, and a schema', () => {
    // @ts-expect-error: the method has no input stream
    expect(() => withRequest(unary(), unchecked())).to.throw('withRequest needs');
    // @ts-expect-error: the schema is missing
    expect(() => withRequest(clientStream())).to.throw('withRequest needs');
  });
});
