import { once } from 'node:events';
import { connect, constants } from 'node:http2';
import { create, createFileRegistry, fromJson, toJson } from '@bufbuild/protobuf';
import type { GenService } from '@bufbuild/protobuf/codegenv2';
import { FileDescriptorProtoSchema, file_google_protobuf_struct, ValueSchema } from '@bufbuild/protobuf/wkt';
import { Code, ConnectError, createClient as createConnectClient } from '@connectrpc/connect';
import type { UniversalClientFn } from '@connectrpc/connect/protocol';
import { codeToHttpStatus, createTransport } from '@connectrpc/connect/protocol-connect';
import { createConnectTransport } from '@connectrpc/connect-web';
import { getRequestListener } from '@hono/node-server';
import { expect } from 'chai';
import express from 'express';
import fastify from 'fastify';
import { Hono } from 'hono';
import { createClient } from '../../../src/entries/browser.js';
import { chunksOf } from '../../../src/http/browser/envelope.js';
import { createGateway, toNodeListener } from '../../../src/http/index.js';
import { RPC_CODES } from '../../../src/index.js';
import { until } from '../cluster/support.js';
import { all, failure, post, Site, Web } from './support.js';

type Method<Kind> = { methodKind: Kind; input: typeof ValueSchema; output: typeof ValueSchema };

/** What protoc would generate for a service whose messages are `google.protobuf.Value`, which is any JSON. */
function describeWeb(): GenService<
  Record<'echo' | 'fail' | 'hang', Method<'unary'>> & {
    count: Method<'server_streaming'>;
    collect: Method<'client_streaming'>;
  }
> {
  const method = Object.entries(Web.methods).map(([name, { kind }]) => ({
    name,
    inputType: '.google.protobuf.Value',
    outputType: '.google.protobuf.Value',
    serverStreaming: kind === 'serverStream',
    clientStreaming: kind === 'clientStream',
  }));
  const dependency = ['google/protobuf/struct.proto'];
  const file = { name: 'web.proto', package: 'test', syntax: 'proto3', dependency, service: [{ name: 'web', method }] };
  const registry = createFileRegistry(create(FileDescriptorProtoSchema, file), () => file_google_protobuf_struct);
  return registry.getService('test.web') as never;
}

describe('the HTTP gateway with other software', () => {
  const site = new Site();
  let baseUrl: string;

  before(async () => {
    await site.start();
    baseUrl = await site.gateway({ responseHeaders: ['x-public'] });
  });
  beforeEach(() => {
    site.calls.length = 0;
  });
  after(() => site.close());

  describe('@connectrpc/connect', () => {
    const value = (json: Parameters<typeof fromJson>[1]) => fromJson(ValueSchema, json);
    const web = () => createConnectClient(describeWeb(), createConnectTransport({ baseUrl }));

    it('makes unary calls, and gets their headers', async () => {
      const seen: unknown[] = [];
      const reply = await web().echo(value({ a: [1] }), { onHeader: (headers) => seen.push(headers.get('x-public')) });
      expect([toJson(ValueSchema, reply), ...seen]).to.deep.equal([{ a: [1] }, 'yes']);
    });

    it('gets each code, with the HTTP status that it expects', async () => {
      for (const [index, code] of RPC_CODES.entries()) {
        const error = await failure(web().fail(value({ code })));
        expect(error)
          .to.be.instanceOf(ConnectError)
          .and.include({ code: index + 1, rawMessage: 'as requested' });
        const response = await post(`${baseUrl}/test.web/fail`, JSON.stringify({ code }));
        expect([response.status, response.headers.get('retry-after')]).to.deep.equal([
          codeToHttpStatus(index + 1),
          '2',
        ]);
      }
    });

    it('reads server streams with their trailers and errors', async () => {
      const seen: unknown[] = [];
      const replies = web().count(value({ to: 2 }), { onTrailer: (trailers) => seen.push(trailers.get('x-public')) });
      expect((await all(replies)).map((reply) => toJson(ValueSchema, reply))).to.deep.equal([{ n: 1 }, { n: 2 }]);
      expect(seen).to.deep.equal(['yes']);
      expect(await failure(all(web().count(value({ to: 1, after: 'fail' }))))).to.include({ code: Code.Aborted });
    });

    it('sends client streams', async () => {
      const limits = { compressMinBytes: 1_000, readMaxBytes: 1_000, writeMaxBytes: 1_000 };
      const plain = { useBinaryFormat: false, interceptors: [], acceptCompression: [], sendCompression: null };
      const httpClient: UniversalClientFn = async ({ url, header, body }) => {
        const response = await post(url, body, Object.fromEntries(header));
        return {
          status: response.status,
          header: response.headers,
          body: chunksOf(response.body),
          trailer: new Headers(),
        };
      };
      const client = createConnectClient(describeWeb(), createTransport({ baseUrl, httpClient, ...limits, ...plain }));
      async function* inputs() {
        yield value(1);
        await until(() => site.calls.length > 0);
        yield value('two');
      }
      expect(toJson(ValueSchema, await client.collect(inputs()))).to.deep.equal({ items: [1, 'two'] });
    });

    it('passes its deadline and its cancellation to the handler', async () => {
      const abort = new AbortController();
      const hanging = failure(web().hang(value({}), { timeoutMs: 600_000, signal: abort.signal }));
      await until(() => site.calls.length > 0);
      expect(site.calls[0]?.remainingMs()).to.be.within(400_000, 601_000);
      abort.abort();
      expect(await hanging).to.include({ code: Code.Canceled });
      await until(() => site.calls[0]!.signal.aborted);
    });
  });

  const gateway = (prefix = '') => createGateway(site.client, { services: [Web], prefix });
  const frameworks: Record<string, () => Promise<string>> = {
    Express: () => site.listen(express().use('/rpc', toNodeListener(gateway())).use(express.json())),
    Fastify: async () => {
      const app = fastify();
      const listener = toNodeListener(gateway('/rpc'));
      app.all('/rpc/*', { onRequest: async (request, reply) => listener(request.raw, reply.hijack().raw) }, () => '');
      await app.ready();
      return await site.listen(app.routing);
    },
    Hono: () => {
      const prefixed = gateway('/rpc');
      const app = new Hono().all('/rpc/*', (context) => prefixed(context.req.raw));
      // By default it replaces the global `Request` and `Response`, which the other tests of this process would get.
      return site.listen(getRequestListener(app.fetch, { overrideGlobalObjects: false }));
    },
  };
  for (const [name, mount] of Object.entries(frameworks)) {
    it(`serves calls and streams in ${name}, and cancels them when the client disconnects`, async () => {
      const web = createClient({ url: `${await mount()}/rpc` }).service(Web);
      expect(await web.echo({ id: 1n })).to.deep.equal({ id: 1n });
      expect(await web.collect([1, 2])).to.deep.equal({ items: [1, 2] });
      expect(await failure(web.fail({ code: 'NOT_FOUND' }))).to.include({ code: 'NOT_FOUND' });
      site.calls.length = 0;
      for await (const _ of web.count({ to: 1, after: 'hang' })) break;
      const abort = new AbortController();
      const hanging = failure(web.hang({}, { signal: abort.signal }));
      await until(() => site.calls.length === 2);
      abort.abort();
      await hanging;
      await until(() => site.calls.every(({ signal }) => signal.aborted));
    });
  }

  it('serves calls, uploads and streams in Fastify with HTTP/2, and cancels those that are reset', async () => {
    const app = fastify({ http2: true });
    const listener = toNodeListener(gateway('/rpc'));
    app.all('/rpc/*', { onRequest: async (request, reply) => listener(request.raw, reply.hijack().raw) }, () => '');
    const origin = await app.listen({ port: 0, host: '127.0.0.1' });
    const session = connect(origin);
    const open = (method: string, headers = {}, signal = new AbortController().signal) =>
      session.request(
        {
          ':method': 'POST',
          ':path': `/rpc/test.web/${method}`,
          'content-type': 'application/json',
          origin,
          ...headers,
        },
        { signal },
      );
    try {
      const large = JSON.stringify('x'.repeat(200_000));
      expect((await open('echo').end(large).toArray()).join('')).to.equal(large);
      const [foreign] = await once(open('echo', { ':authority': 'rebound.test' }).end().resume(), 'response');
      expect(foreign[':status']).to.equal(421);
      const { completed } = site;
      const events = open('count', { accept: 'text/event-stream' }).end('{"to":1,"after":"hang"}');
      const reset = new AbortController();
      open('collect', { 'content-type': 'application/x-ndjson' }, reset.signal)
        .on('error', () => undefined)
        .write('1\n');
      await once(events, 'data');
      await until(() => site.calls.length === 3);
      events.close(constants.NGHTTP2_CANCEL);
      reset.abort();
      await until(() => site.calls.slice(1).every(({ signal }) => signal.aborted));
      expect(site.completed).to.equal(completed);
    } finally {
      session.destroy();
      await app.close();
    }
  });

  it('names the cause when an Express body parser runs first', async () => {
    const url = await site.listen(express().use(express.json()).use(toNodeListener(gateway())));
    expect(await (await post(`${url}/test.web/echo`)).text()).to.include('mount the gateway before body parsers');
  });
});
