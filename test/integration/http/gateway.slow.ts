import { deepStrictEqual } from 'node:assert';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { Readable } from 'node:stream';
import { setTimeout as wait } from 'node:timers/promises';
import { expect } from 'chai';
import { createClient, GatewayError } from '../../../src/entries/browser.js';
import { ENVELOPES_TYPE, encodeEnvelope } from '../../../src/http/browser/envelope.js';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import {
  type CallOptions,
  type ClientRequest,
  defineService,
  RpcError,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { shedError } from '../../../src/rpc/index.js';
import { until } from '../cluster/support.js';
import { all, describeAdapters, failure, post, Web } from './support.js';

const EVENTS = { accept: 'text/event-stream' };
const LINES = { 'content-type': 'application/x-ndjson' };
const BYTES = { 'content-type': 'application/octet-stream' };

describeAdapters('the HTTP gateway', (site) => {
  let url: string;
  let base: string;

  before(async () => {
    await site.start();
    url = await site.gateway({ requestHeaders: ['X-Stall'] });
    base = `${url}/test.web`;
  });
  beforeEach(() => {
    site.calls.length = 0;
  });
  after(() => site.close());

  const started = (): Promise<void> => until(() => site.calls.length > 0);
  /** Leaves out the methods whose cancelled calls of earlier tests may still arrive. */
  const handled = (): string[] =>
    site.calls.map(({ method }) => method).filter((name) => !/hang|collect|size/.test(name));
  const cancelled = (): Promise<void> => until(() => site.calls[0]?.signal.aborted === true);

  /** Sends a request without `fetch`, which does not let a caller set the headers that a browser sets. */
  async function direct(
    options: Partial<GatewayOptions>,
    given: object,
    method = 'POST',
    path = 'echo',
  ): Promise<Response> {
    const init = { method, headers: { host: 'localhost:8080', 'content-type': 'application/json', ...given } };
    if (site.adapter === 'Fetch') {
      const gateway = createGateway(site.client, { services: [Web], logger: silentLogger, ...options });
      const sent = new Request(`http://localhost:8080/test.web/${path}`, init);
      if (!('host' in given)) sent.headers.delete('host');
      return await gateway(sent);
    }
    const sent = request(`${await site.gateway(options)}/test.web/${path}`, init).end();
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const body = Buffer.concat(await response.toArray());
    const headers = response.headers as Record<string, string>;
    return new Response(body.length > 0 ? body : null, { status: Number(response.statusCode), headers });
  }

  describe('with the typed client', () => {
    it('passes every kind of value in both directions', async () => {
      const message = { bytes: Uint8Array.of(0, 255), at: new Date(5), id: 1n, map: new Map([[1, { $date: 'x' }]]) };
      const web = createClient({ url }).service(Web);
      deepStrictEqual(await web.echo(message), message);
      deepStrictEqual(await web.collect([message, undefined]), { items: [message, undefined] });
      deepStrictEqual(await web.echo(Float32Array.of(0.1, -0)), Float32Array.of(0.1, -0));
      expect(await web.echo(undefined)).to.equal(undefined);
      expect(await all(web.count({ to: 2 }))).to.deep.equal([{ n: 1 }, { n: 2 }]);
    });

    it('fails with the code, reason and details of the handler', async () => {
      const web = createClient({ url }).service(Web);
      const error = await failure(web.fail({ code: 'CANCELLED' }));
      expect(error).to.be.instanceOf(GatewayError);
      expect(error).to.deep.include({ code: 'CANCELLED', reason: 'APPLICATION', details: { id: 7n } });
      expect(error).to.include({ message: 'as requested', maybeExecuted: true, retryAfterMs: 1_500 });
      expect(await failure(all(web.count({ to: 1, after: 'fail' })))).to.include({ code: 'ABORTED' });
      expect(await failure(web.echo(() => 1))).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
    });

    it('cancels the handler when the signal is aborted, and when the loop is left', async () => {
      const web = createClient({ url }).service(Web);
      const abort = new AbortController();
      const hanging = failure(web.hang({}, { signal: abort.signal }));
      await started();
      abort.abort();
      expect(await hanging).to.include({ code: 'CANCELLED' });
      await cancelled();
      site.calls.length = 0;
      for await (const _ of web.count({ to: 1, after: 'hang' })) break;
      await cancelled();
      await until(() => site.client.stats().workers.every(({ outstanding }) => outstanding === 0));
    });

    it('reports proxy responses, a truncated response, and a source that stalls', async () => {
      const answering = (response: Response) => createClient({ fetch: async () => response }).service(Web);
      const proxied = answering(new Response('<html>', { status: 502 })).echo({});
      expect(await failure(proxied)).to.include({ code: 'UNAVAILABLE', message: 'HTTP 502' });
      const cut = answering(new Response(encodeEnvelope(0, '1'))).count({ to: 2 });
      expect(await failure(all(cut))).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true });
      const stalled = createClient({ url })
        .service(Web)
        .collect(new Readable({ read: () => undefined }), { timeoutMs: 1 });
      expect(await failure(stalled)).to.include({ code: 'DEADLINE_EXCEEDED', maybeExecuted: false });
    });
  });

  describe('with plain HTTP', () => {
    it('sends server-sent events for GET and POST, and ends them with an event', async () => {
      const got = await fetch(`${base}/count?message=${encodeURIComponent('{"to":2}')}`, { headers: EVENTS });
      expect(got.headers.get('content-type')).to.equal('text/event-stream');
      expect(await got.text()).to.equal(':\n\ndata: {"n":1}\n\ndata: {"n":2}\n\nevent: end\ndata: {}\n\n');
      const posted = await post(`${base}/count`, '{"to":0,"after":"fail"}', EVENTS);
      expect(await posted.text()).to.include('event: end\ndata: {"error":{"code":"aborted","message":"as requested"');
    });

    it('feeds a client stream with lines or with bytes', async () => {
      const lines = await post(`${base}/collect`, '1\r\n\n{"a":"ä"}\n"last"', LINES);
      expect(await lines.json()).to.deep.equal({ items: [1, { a: 'ä' }, 'last'] });
      expect(await (await post(`${base}/size`, new Uint8Array(1_500_000), BYTES)).json()).to.equal(1_500_000);
    });

    it('does not let a handler mistake a truncated upload for a complete one', async () => {
      const { completed } = site;
      const malformed = await post(`${base}/collect`, '1\n{', LINES);
      expect(malformed.status).to.equal(400);
      site.calls.length = 0;
      const upload = request(`${base}/collect`, { method: 'POST', headers: LINES }).on('error', () => undefined);
      upload.write('1\n');
      await started();
      upload.destroy();
      await until(() => site.calls.every(({ signal }) => signal.aborted));
      expect(site.completed).to.equal(completed);
    });

    it('gives the handler the deadline, and does not count it against the worker', async () => {
      const about = await post(`${base}/about`, '{}', { 'connect-timeout-ms': '600000' });
      expect(((await about.json()) as { remainingMs: number }).remainingMs).to.be.within(400_000, 601_000);
      expect((await post(`${base}/hang`, '{}', { 'connect-timeout-ms': '20' })).status).to.equal(504);
      let seen: CallOptions = {};
      const untilCancelled = async ({ options }: ClientRequest<CallOptions>): Promise<never> => {
        seen = options;
        await once(options.signal!, 'abort');
        throw RpcError.of('CANCELLED_BY_CALLER', 'cancelled');
      };
      const gateway = createGateway(await site.cluster.client({ interceptors: [() => untilCancelled] }), {
        services: [Web],
      });
      const headers = { 'content-type': 'application/json', 'connect-timeout-ms': '20' };
      const late = await gateway(new Request('http://localhost/test.web/hang', { method: 'POST', headers }));
      expect([late.status, seen.timeoutMs! <= 20, seen.isTimeoutUntrusted]).to.deep.equal([504, true, true]);
      expect((await post(`${base}/echo`, '{}', { 'connect-timeout-ms': '1s' })).status).to.equal(400);
    });

    it('answers a shed call with 503 and Retry-After', async () => {
      const shed = () => Promise.reject(shedError('the workers are', 'test.web.echo'));
      const gateway = await site.gateway({}, await site.cluster.client({ interceptors: [() => shed] }));
      const response = await post(`${gateway}/test.web/echo`);
      expect([response.status, response.headers.get('retry-after')]).to.deep.equal([503, '1']);
      expect(await response.json()).to.deep.equal({
        code: 'unavailable',
        message: 'the service is overloaded',
        flotilla: { reason: 'OVERLOADED', retryable: true, maybeExecuted: false, retryAfterMs: 1_000 },
      });
    });

    it('ends a request whose body stalls at its deadline', async () => {
      const headers = { 'content-type': 'application/json', 'connect-timeout-ms': '20' };
      const stalled = request(`${base}/echo`, { method: 'POST', headers });
      stalled.write('{');
      const [response] = (await once(stalled, 'response')) as [IncomingMessage];
      expect(response.statusCode).to.equal(504);
      stalled.destroy();
    });

    it('answers pipelined requests in order, and leaks no call when their client disconnects', async () => {
      const get = (message: string) =>
        `GET /test.web/count?message=${message} HTTP/1.1\r\nhost: localhost\r\naccept: text/event-stream\r\n\r\n`;
      const socket = connect(Number(new URL(url).port), '127.0.0.1');
      let received = '';
      socket.on('data', (chunk) => {
        received += chunk;
      });
      socket.write(get('{"to":1}') + get('{"to":2,"after":"hang"}').repeat(3));
      await until(() => received.includes('{"n":2}'));
      socket.destroy();
      expect(received.match(/^data: .*/gm)?.join(' ')).to.equal('data: {"n":1} data: {} data: {"n":1} data: {"n":2}');
      await until(() => site.client.stats().workers.every(({ outstanding }) => outstanding === 0));
      expect(handled()).to.have.length(2);
    });

    it('applies backpressure to the worker while the HTTP client does not read', async () => {
      const reader = request(`${base}/flood`, {
        method: 'POST',
        headers: { ...EVENTS, 'content-type': 'application/json' },
      });
      const [response] = (await once(reader.end(), 'response')) as [IncomingMessage];
      await until(() => site.flooded > 0);
      const paused = await settled(() => site.flooded, 2_000);
      response.resume();
      await until(() => site.flooded > paused + 10);
      reader.destroy();
      await cancelled();
    });

    it('serves a subscriber while others on its connection to the worker read nothing', async () => {
      const client = await site.cluster.client({ transport: { connectionWindowBytes: '256KiB' } });
      const gateway = createGateway(client, { services: [Web], stallTimeoutMs: '1h' });
      const init = { method: 'POST', headers: { ...EVENTS, 'content-type': 'application/json' } };
      const [reading, ...stalled] = await Promise.all(
        Array.from({ length: 8 }, () => gateway(new Request('http://localhost/test.web/flood', init))),
      );
      let bytes = 0;
      for await (const chunk of reading!.body!) {
        bytes += chunk.length;
        if (bytes > 4_000_000) break;
      }
      expect(bytes).to.be.above(4_000_000);
      for (const { body } of stalled) await body!.cancel();
      await until(() => site.cluster.workers[0]!.stats().inFlight === 0);
    });

    it('applies backpressure to an upload while the worker does not read', async () => {
      let sent = 0;
      const chunk = Buffer.alloc(65_536);
      const source = new Readable({ read: () => void (sent++ < 1_000 && source.push(chunk)) });
      const upload = request(`${base}/size`, { method: 'POST', headers: { ...BYTES, 'x-stall': '1' } });
      source.pipe(upload.on('error', () => undefined));
      await started();
      await settled(() => sent, 900);
      upload.destroy();
    });

    it('rejects bodies above the limits, whether or not they announce their size', async () => {
      const small = `${await site.gateway({ messageBytesMax: 10, uploadBytesMax: '1KiB' })}/test.web`;
      const unannounced = (text: string) => Readable.toWeb(Readable.from([Buffer.from(text)])) as ReadableStream;
      expect((await post(`${small}/echo`, '"12345678"')).status).to.equal(200);
      for (const response of [
        await post(`${small}/echo`, '"123456789"'),
        await post(`${small}/echo`, unannounced('1'.repeat(300_000))),
        await post(`${small}/collect`, '1\n"123456789"\n', LINES),
        await post(`${small}/collect`, unannounced('1\n'.repeat(600)), LINES),
        await fetch(`${small}/count?message=12345678901`, { headers: EVENTS }),
      ]) {
        expect(response.status).to.equal(413);
        expect(await response.json()).to.include({ code: 'resource_exhausted' });
      }
      const huge = await post(`${small}/count`, Uint8Array.of(0, 255, 0, 0, 0), {
        'content-type': 'application/connect+json',
      });
      expect(await huge.text()).to.include('resource_exhausted');
    });

    it('rejects malformed requests before any handler runs', async () => {
      const statuses = await Promise.all([
        post(`${base}/echo`, '{'),
        post(`${base}/echo`, Uint8Array.of(0x22, 0xff, 0x22)),
        post(`${base}/echo`, '{}', { 'content-encoding': 'gzip' }),
        post(`${base}/echo`, '{}', { 'content-type': 'application/proto' }),
        post(`${base}/count`),
        post(`${base}/both`),
      ]);
      expect(statuses.map(({ status }) => status)).to.deep.equal([400, 400, 501, 415, 415, 501]);
      for (const body of [[], [encodeEnvelope(1, '{}')], [encodeEnvelope(0, '{}'), encodeEnvelope(0, '{}')]]) {
        const response = await post(`${base}/count`, new Blob(body), { 'content-type': 'application/connect+json' });
        expect(await response.text()).to.include(
          `"code":"${body.length === 1 ? 'invalid_argument' : 'unimplemented'}"`,
        );
      }
      expect(handled()).to.deep.equal([]);
    });
  });

  describe('as an HTTP server', () => {
    it('sends every cookie, with replies and with errors, for small and large calls', async () => {
      const login = `${await site.gateway({ responseHeaders: ['set-cookie'] })}/test.web/login`;
      for (const input of [{}, { fails: true }, { fails: true, padding: 'x'.repeat(100_000) }]) {
        const { status, headers } = await post(login, JSON.stringify(input));
        expect([status, ...headers.getSetCookie()]).to.deep.equal([
          input.fails ? 401 : 200,
          'a=1; HttpOnly',
          'b=2',
          'c=3',
        ]);
      }
    });

    it('sends no headers of a handler that has crashed, and lets no error be cached', async () => {
      const fail = `${await site.gateway({ responseHeaders: ['set-cookie', 'cache-control'] })}/test.web/fail`;
      expect((await post(fail)).headers.has('set-cookie')).to.equal(false);
      expect((await post(fail, '{"code":"NOT_FOUND"}')).headers.get('cache-control')).to.equal('no-store');
    });

    it('lets neither the query nor an event id contradict the body, and authenticates the original request', async () => {
      const headers = { ...EVENTS, 'last-event-id': `0.0.${Buffer.from('2').toString('base64url')}` };
      expect((await post(`${base}/steps?message=2`, '0', EVENTS)).status).to.equal(400);
      expect(await (await post(`${base}/steps`, '0', headers)).text()).to.include('resumes only a GET');
      const original = new Request('http://localhost/test.web/steps?message=0', { headers });
      const authenticate = (given: Request) => (given === original ? 'ann' : undefined);
      const response = await createGateway(site.client, { services: [Web], authenticate })(original);
      expect(await response.text()).to.include('data: 3\n');
    });

    it('lets a subscription of the browser client outlast a failure of authenticate', async () => {
      let count = 0;
      const authenticate = async () => (++count === 2 ? Promise.reject(new Error('the database is down')) : 'ann');
      const web = createClient({ url: await site.gateway({ authenticate }) }).service(Web);
      expect(await all(web.steps(1))).to.deep.equal([2, 3]);
    });

    it('names the line, the path and the charset that it rejects', async () => {
      const lines = await post(`${base}/collect`, '1\r\n\n{"id":9007199254740993}\n', LINES);
      expect(await lines.text()).to.include('line 3 cannot be read: id: the number would change');
      const latin = await post(`${base}/echo`, '{}', { 'content-type': 'application/json; charset=ISO-8859-1' });
      expect(await latin.text()).to.include('must be utf-8');
      const query = await fetch(`${base}/count?message="%E4"`, { headers: EVENTS });
      expect(await query.text()).to.include('not valid UTF-8');
    });

    it('rounds an integer in every format of request if strictJson is off', async () => {
      const json = '{"to":1,"id":9007199254740993}';
      const envelope = { headers: { 'content-type': ENVELOPES_TYPE }, body: encodeEnvelope(0, json) };
      const send = async (service: string): Promise<string[]> => {
        const responses = [
          await post(`${service}/echo`, json),
          await post(`${service}/collect`, json, LINES),
          await fetch(`${service}/collect`, { method: 'POST', ...envelope }),
          await fetch(`${service}/count?message=${json}`, { headers: EVENTS }),
        ];
        return await Promise.all(responses.map((response) => response.text()));
      };
      for (const text of await send(base)) expect(text).to.include('the number would change');
    });

    it('ends a Connect stream with its error even if no call was made', async () => {
      const named = await site.gateway({ services: ['absent.*'] });
      for (const [path, code] of Object.entries({ 'absent/a': 'unavailable', 'other/a': 'unimplemented' })) {
        const response = await post(`${named}/${path}`, '', { 'content-type': 'application/connect+json' });
        expect(response.status).to.equal(200);
        expect(await response.text()).to.include(`{"error":{"code":"${code}"`);
      }
    });

    it('keeps a quiet stream of events or of the browser client alive', async () => {
      const count = `${await site.gateway({ keepAliveMs: 5 })}/test.web/count`;
      const input = '{"to":0,"after":"hang"}';
      const type = 'application/connect+json';
      const envelopes = await post(count, encodeEnvelope(0, input), {
        'content-type': type,
        accept: `${type}; keep-alive=true`,
      });
      for (const [response, keepAlive] of [
        [envelopes, '\x80\0\0\0\x015'],
        [await post(count, input, EVENTS), ':\n\n'],
      ] as const) {
        let text = '';
        for await (const chunk of response.body!) {
          text += Buffer.from(chunk).toString('latin1');
          if (text.length >= 3 * keepAlive.length) break;
        }
        expect(text).to.include(keepAlive.repeat(3));
      }
    });

    it('reads a slow body for longer than its stall timeout, and gives an upload no deadline', async () => {
      const gateway = createGateway(site.client, { services: [Web], stallTimeoutMs: 100 });
      async function* slowly() {
        // Timers fire in order, so a busy machine cannot make these late for the gateway.
        for (const char of '"a slow line"') yield await wait(10, Buffer.from(char));
      }
      const init = { method: 'POST', headers: { 'content-type': 'application/json' }, duplex: 'half' } as const;
      const response = await gateway(new Request('http://localhost/test.web/echo', { ...init, body: slowly() }));
      expect(await response.json()).to.equal('a slow line');
      await post(`${base}/collect`, '1', LINES);
      expect(site.calls.at(-1)).to.include({ method: 'test.web.collect', deadline: undefined });
    });

    it('serves a slow reader and a quiet stream for longer than its stall timeout', async () => {
      const gateway = createGateway(site.client, { services: [Web], stallTimeoutMs: 100, keepAliveMs: '1h' });
      const call = (path: string, body: string, accept = '*/*') =>
        gateway(
          new Request(`http://localhost/test.web/${path}`, {
            method: 'POST',
            headers: { 'content-type': 'application/json', accept },
            body,
          }),
        );
      const quiet = (await call('count', '{"to":0,"after":"hang"}', EVENTS.accept)).body!.getReader();
      await quiet.read();
      const next = quiet.read().catch(String);
      const large = JSON.stringify('x'.repeat(500_000));
      let bytes = 0;
      for await (const chunk of (await call('echo', large)).body!)
        bytes += await wait(chunk.length / 2_000, chunk.length);
      await quiet.cancel();
      expect([bytes, await next]).to.deep.equal([large.length, { done: true, value: undefined }]);
    });

    it('ends a body that stalls, an upload whose worker stalls, and a stream whose reader stalls', async () => {
      const impatient = `${await site.gateway({ stallTimeoutMs: 50 })}/test.web`;
      const json = { 'content-type': 'application/json' };
      for (const [path, headers] of Object.entries({ echo: json, collect: LINES })) {
        const stalled = request(`${impatient}/${path}`, { method: 'POST', headers });
        stalled.write('{');
        const [response] = (await once(stalled, 'response')) as [IncomingMessage];
        expect((await response.toArray()).join()).to.include('waited 50 ms for more of the request body');
        stalled.destroy();
      }
      const hasty = await site.gateway(
        { requestHeaders: ['x-stall'] },
        await site.cluster.client({ rpc: { timeoutMs: 50 } }),
      );
      expect((await post(`${hasty}/test.web/size`, 'a', { ...BYTES, 'x-stall': '1' })).status).to.equal(504);
      const reader = request(`${impatient}/flood`, { method: 'POST', headers: { ...EVENTS, ...json } });
      const [response] = (await once(reader.end(), 'response')) as [IncomingMessage];
      await until(() => site.calls.some(({ method, signal }) => method.endsWith('flood') && signal.aborted));
      expect(await failure(response.toArray())).to.include({ code: 'ECONNRESET' });
    });
  });

  it("passes the user on to nested calls, and does not blame the user for a worker's missing permission", async () => {
    await site.client.admin.setAccess('worker:*', ['call:test.web.about']);
    const web = createClient({ url: await site.gateway({ authenticate: () => 'ann' }) }).service(Web);
    const isAllowed = (what: 'about' | 'denied') =>
      web.nested(what).then(
        () => true,
        () => false,
      );
    await until(async () => (await isAllowed('about')) && !(await isAllowed('denied')));
    expect(await web.nested('about')).to.include({ user: 'ann' });
    expect(await failure(web.nested('denied'))).to.include({ code: 'INTERNAL', maybeExecuted: true });
  });

  it('names toNodeListener when it receives a request of node:http', async () => {
    const gateway = createGateway(site.client, { services: [Web] });
    const error = await gateway({ url: '/', headers: {} } as never).catch((thrown: Error) => thrown);
    expect(error).to.be.instanceOf(TypeError).with.property('message').that.includes('toNodeListener(gateway)');
  });

  describe('as a guard', () => {
    it('exposes only what is listed, by definition or by name', async () => {
      const named = await site.gateway({ services: ['test.web.echo', 'test.*', 'absent.*'], prefix: '/rpc/' });
      const statusOf = async (path: string): Promise<number> => (await post(path)).status;
      expect(await statusOf(`${named}/rpc/test.web/echo`)).to.equal(200);
      expect(await statusOf(`${named}/rpc/absent/method`)).to.equal(503);
      for (const path of ['test.web/echo', 'rpc/x/test.web/echo', 'rpc/test.web/about', 'rpc/test/web.about']) {
        expect(await statusOf(`${named}/${path}`), path).to.equal(404);
      }
      for (const path of ['hidden/secret', 'test.web/constructor', 'flotilla.node/stats']) {
        expect(await statusOf(`${url}/${path}`), path).to.equal(404);
      }
      expect(await statusOf(`${await site.gateway({ services: ['hidden.*'] })}/hidden/secret`)).to.equal(200);
    });

    it('rejects internal services and invalid options when it is created', () => {
      const wrong: readonly (readonly [object, string])[] = [
        [{ services: [defineService('flotilla.node', { stats: unary() })] }, 'internal'],
        [{ services: ['flotilla.node.*'] }, 'internal'],
        [{ services: ['*'] }, 'SERVICE.METHOD'],
        [{ services: [{ service: Web }] }, 'definition'],
        [{ services: undefined }, 'services must be'],
        [{ auth: () => 'a' }, 'unknown option auth'],
        [{ requestHeaders: ['Flotilla-User'] }, 'requestHeaders must be'],
        [{ origins: ['https://app.test/'] }, 'origins must be'],
        [{ messageBytesMax: 'much' }, 'messageBytesMax must be'],
      ];
      for (const [options, text] of wrong) {
        expect(() => createGateway(site.client, { services: [Web], ...options })).to.throw(text);
      }
    });

    it('passes the authenticated user to the handler, and a request cannot forge it', async () => {
      const authenticate: GatewayOptions['authenticate'] = async ({ headers }, method) => {
        if (method !== 'test.web.about') throw new RpcError('PERMISSION_DENIED', 'not this one');
        return headers.get('authorization') === 'Bearer right' ? 'zoë' : undefined;
      };
      const guarded = createClient({
        url: await site.gateway({ authenticate }),
        headers: { 'flotilla-user': 'root' },
      }).service(Web);
      expect(await failure(guarded.about({}))).to.include({ code: 'UNAUTHENTICATED', maybeExecuted: false });
      expect(await failure(all(guarded.count({ to: 1 })))).to.include({ code: 'PERMISSION_DENIED' });
      expect(handled()).to.deep.equal([]);
      expect(await guarded.about({}, { headers: { authorization: 'Bearer right' } })).to.include({ user: 'zoë' });
      const open = createClient({ url, headers: { 'flotilla-user': 'root' } }).service(Web);
      expect(await open.about({})).to.not.have.property('user');
    });

    it('uses the user as the fairness key, and a request cannot forge it', async () => {
      const forged = { 'flotilla-fairness-key': 'other' };
      await direct({}, forged);
      await direct({ authenticate: () => 'ann' }, forged);
      await direct({ authenticate: () => 'ann@acme', fairnessKey: (_, user) => user?.split('@')[1] }, forged);
      await direct({ authenticate: () => 'a'.repeat(300) }, forged);
      expect(site.calls.map(({ fairnessKey }) => fairnessKey).join()).to.match(/^,ann,acme,[\w-]{43}$/);
    });

    it('forwards only the listed headers, in both directions', async () => {
      const options = { requestHeaders: ['X-Tenant'], responseHeaders: ['x-public'] };
      const response = await direct(options, { 'x-tenant': 'a', cookie: 'b=c' }, 'POST', 'about');
      expect(await response.json()).to.deep.include({ headers: { 'x-tenant': 'a' } });
      expect([response.headers.get('x-public'), response.headers.get('x-private')]).to.deep.equal(['yes', null]);
      expect((await direct({}, {})).headers.has('x-public')).to.equal(false);
    });

    it('rejects other origins, form content types, and cross-site GETs', async () => {
      const statusOf = async (...args: Parameters<typeof direct>): Promise<number> => (await direct(...args)).status;
      for (const origin of ['https://other.test', 'null', 'http://localhost:8081']) {
        expect(await statusOf({}, { origin }), origin).to.equal(403);
        expect(await statusOf({ origins: ['https://app.test'] }, { origin }, 'OPTIONS'), origin).to.equal(403);
      }
      for (const type of [
        'text/plain',
        'text/plain; application/json',
        'application/json; a, text/plain',
        'application/x-www-form-urlencoded',
        '',
      ]) {
        expect(await statusOf({}, { 'content-type': type }), type).to.equal(415);
      }
      expect(await statusOf({}, { ...EVENTS, 'sec-fetch-site': 'same-site' }, 'GET', 'count')).to.equal(403);
      for (const path of ['echo', 'flood']) expect(await statusOf({}, EVENTS, 'GET', path)).to.equal(405);
      expect(await statusOf({}, {}, 'GET', 'count')).to.equal(405);
      expect(handled()).to.deep.equal([]);
      expect(await statusOf({}, { origin: 'http://localhost:8080' })).to.equal(200);
      expect(await statusOf({}, { origin: 'https://proxy.test', 'sec-fetch-site': 'same-origin' })).to.equal(200);
    });

    it('allows listed origins with cookies, and all origins only without cookies', async () => {
      const headers = { origin: 'https://app.test', 'access-control-request-headers': 'content-type' };
      const listed = await direct({ origins: ['https://app.test'] }, headers, 'OPTIONS');
      expect(Object.fromEntries(listed.headers)).to.include({
        'access-control-allow-origin': 'https://app.test',
        'access-control-allow-credentials': 'true',
        'access-control-allow-headers': 'content-type',
        vary: 'origin',
      });
      const any = await direct({ origins: ['*'] }, headers);
      expect(any.headers.get('access-control-allow-origin')).to.equal('*');
      expect(any.headers.has('access-control-allow-credentials')).to.equal(false);
    });

    it('rejects an unlisted host name, as sent by DNS rebinding', async () => {
      const headers = {
        host: 'rebound.test:8080',
        origin: 'http://rebound.test:8080',
        'sec-fetch-site': 'same-origin',
      };
      expect((await direct({}, headers)).status).to.equal(421);
      expect((await direct({ hosts: ['Rebound.test'] }, headers)).status).to.equal(200);
    });

    it('reveals neither stacks nor the messages of other errors, and logs them', async () => {
      const logged: unknown[] = [];
      const logger = { ...silentLogger, warn: ({ err }: { err?: unknown }) => void logged.push(err) };
      const secret = (): never => {
        throw new Error('the password is hunter2');
      };
      const intercepted = await site.gateway({ logger }, await site.cluster.client({ interceptors: [() => secret] }));
      for (const response of [
        await post(`${base}/fail`),
        await direct({ authenticate: secret, logger }, {}),
        await post(`${intercepted}/test.web/echo`),
      ]) {
        expect(response.status).to.equal(500);
        expect(await response.text()).to.not.match(/hunter2|\.js|\bat /);
      }
      expect(logged.map(String).join()).to.match(/hunter2.*hunter2/);
    });
  });
});

/** Waits until a counter stops rising, and fails when it passes `max`. A busy machine can only end the wait early. */
async function settled(read: () => number, max: number): Promise<number> {
  for (let before = -1; before !== read(); await wait(300)) {
    before = read();
    expect(before).to.be.below(max);
  }
  return read();
}
