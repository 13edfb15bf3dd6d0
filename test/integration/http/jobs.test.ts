import { randomUUID } from 'node:crypto';
import { expect } from 'chai';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { JobService } from '../../../src/jobs/protocol/index.js';
import { until } from '../cluster/support.js';
import { describeAdapters, post, Web } from './support.js';

const ASYNC = { prefer: 'wait=1, Respond-Async' };
const EVENTS = { accept: 'text/event-stream' };
const ADA = { 'x-user': 'ada' };
const BOB = { 'x-user': 'bob' };
const ORIGIN = 'https://app.example.com';

describeAdapters('durable jobs through the gateway', (site) => {
  const names = ['echo', 'about', 'fail', 'count'].map((name) => `test.web.${name}`);
  let url: string;
  let open: string;

  before(async () => {
    await site.start();
    const authenticate = ({ headers }: Request) => headers.get('x-user');
    url = `${await site.gateway({ jobs: names, authenticate, origins: [ORIGIN], prefix: '/rpc' })}/rpc/test.web`;
    open = await site.gateway({ services: [Web, 'absent.*'], jobs: ['test.web.echo', 'absent.makeReport'] });
  });
  after(() => site.close());

  async function submit(to: string, body = '{}', headers: object = ADA): Promise<string> {
    const response = await post(to, body, { ...ASYNC, ...headers });
    expect(response.status, await response.text()).to.equal(202);
    return new URL(response.headers.get('location') ?? '', to).href;
  }

  async function read(job: string, method = 'GET'): Promise<Record<string, unknown>> {
    const response = await fetch(job, { method, headers: ADA });
    expect(response.status).to.equal(200);
    return (await response.json()) as Record<string, unknown>;
  }

  async function readWhen(job: string, field: string): Promise<Record<string, unknown>> {
    await until(async () => field in (await read(job)));
    return await read(job);
  }

  it('runs a job as its user, who is also its fairness key', async () => {
    const { id, result } = await readWhen(await submit(`${url}/about`), 'result');
    expect(result).to.include({ user: 'ada' });
    expect(await jobs(site.client).service(Web).about.get(String(id)).status()).to.include({ fairnessKey: 'ada' });
  });

  it('shows progress and cancels, only for the submitter', async () => {
    const job = await submit(`${url}/count`, '{"to":1,"after":"hang"}');
    for (const method of ['GET', 'DELETE']) {
      expect((await fetch(job, { method, headers: BOB })).status).to.equal(404);
      expect((await fetch(job, { method })).status).to.equal(401);
    }
    expect(await readWhen(job, 'progress')).to.deep.include({ state: 'running', progress: { n: 1 } });
    expect(await read(job, 'DELETE')).to.include({ state: 'cancelled' });
    await until(() => site.calls.at(-1)?.signal.aborted === true);
  });

  it('stores one job for each user and idempotency key', async () => {
    const key = { 'idempotency-key': 'order-17' };
    const job = await submit(`${url}/echo`, '{"$bigint":"7"}', { ...ADA, ...key });
    expect(await submit(`${url}/echo`, '{ "$bigint": "7" }', { ...ADA, ...key })).to.equal(job);
    const reused = await post(`${url}/echo`, '2', { ...ASYNC, ...ADA, ...key });
    expect(reused.status).to.equal(422);
    expect(await reused.json()).to.nested.include({ 'flotilla.reason': 'JOB_ID_CONFLICT' });
    expect(await submit(`${url}/echo`, '3', { ...BOB, ...key })).to.not.equal(job);
    await readWhen(job, 'result');
    expect(await read(job, 'DELETE')).to.deep.include({ state: 'succeeded', result: { $bigint: '7' } });
    expect((await fetch(job.replace(url, `${open}/test.web`))).status).to.equal(404);
  });

  it('reports whether a submit was a duplicate', async () => {
    const send = async () => (await post(`${url}/echo`, '1', { ...ASYNC, ...ADA, 'idempotency-key': 'twice' })).json();
    expect(await send()).to.include({ isDuplicate: false });
    expect(await send()).to.include({ isDuplicate: true });
  });

  it('reports errors as for calls', async () => {
    const crashed = await readWhen(await submit(`${url}/fail`), 'error');
    const withoutId = (error: unknown) => JSON.stringify(error).replace(/"[0-9a-f]{16}"/, 'ID');
    expect(withoutId(crashed.error)).to.equal(withoutId(await (await post(`${url}/fail`, '{}', ADA)).json()));
    expect(JSON.stringify(crashed)).to.not.include('hunter2');
    const { error } = await readWhen(await submit(`${url}/fail`, '{"code":"NOT_FOUND"}'), 'error');
    expect(error).to.nested.include({ code: 'not_found', message: 'as requested', 'flotilla.details.id.$bigint': '7' });
  });

  it('accepts a job without workers, and serves no job that was submitted elsewhere', async () => {
    const job = await submit(`${open}/absent/makeReport`, '{}', { 'idempotency-key': randomUUID() });
    const { id, state } = await read(job);
    expect(state).to.equal('waiting');
    await jobs(site.client)
      .service(Web)
      .echo.all([String(id), 'mine'].map((id) => ({ id, input: 1 })));
    for (const token of ['mine', id, String(id).slice(5), job.split('/').at(-1)]) {
      expect((await fetch(`${open}/test.web/echo/jobs/${token}`)).status).to.equal(404);
    }
  });

  it('makes an ordinary call unless both sides opt in', async () => {
    expect((await post(`${open}/test.web/echo`)).status).to.equal(200);
    expect((await post(`${open}/test.web/about`, '{}', ASYNC)).status).to.equal(200);
  });

  it('ignores the preference of a request that cannot become a job', async () => {
    const headers = { ...ASYNC, ...ADA };
    const events = await fetch(`${url}/count?message={"to":1}`, { headers: { ...headers, ...EVENTS } });
    const connect = await post(`${url}/count`, '\0\0\0\0\x08{"to":1}', {
      ...headers,
      'content-type': 'application/connect+json',
    });
    for (const response of [events, connect]) {
      expect(response.status).to.equal(200);
      expect(response.headers.has('preference-applied')).to.equal(false);
      expect(await response.text()).to.include('{"n":1}');
    }
    const upload = await post(`${open}/absent/makeReport`, '1\n', { ...ASYNC, 'content-type': 'application/x-ndjson' });
    expect(await upload.text()).to.include('NO_WORKER');
  });

  it('parses quoted and empty values of preferences', async () => {
    const statusFor = async (prefer: string) => (await post(`${open}/test.web/echo`, '1', { prefer })).status;
    expect(await statusFor('note="a, respond-async, b"')).to.equal(200);
    expect(await statusFor('note="a\\"", respond-async=""')).to.equal(202);
  });

  it('answers HEAD as GET, without the body', async () => {
    const job = await submit(`${open}/test.web/echo`);
    await readWhen(job, 'result');
    // Unlike `node:http`, another server may send whatever body the handler returns.
    const gateway = createGateway(site.client, { services: [Web], jobs: names });
    for (const to of [job, `${job}-unknown`, `${open}/test.web/count?message={"to":1,"after":"hang"}`]) {
      const get = await gateway(new Request(to, { headers: EVENTS }));
      await get.body?.cancel();
      const head = await gateway(new Request(to, { method: 'HEAD', headers: EVENTS }));
      expect(head).to.include({ status: get.status, body: null });
      expect([...head.headers]).to.deep.equal([...get.headers]);
    }
  });

  it('answers 413 to an input that is too large for a job', async () => {
    const response = await post(`${open}/test.web/echo`, `"${'x'.repeat(600_000)}"`, ASYNC);
    expect(response.status).to.equal(413);
    expect(await response.text()).to.include('524288 bytes');
  });

  it('rejects bad requests, and stores nothing', async () => {
    const to = `${open}/absent/makeReport`;
    const stored = async () => (await jobs(site.client).method('absent.makeReport').list()).map(({ id }) => id);
    const before = await stored();
    expect((await post(to, '{}', { ...ASYNC, 'idempotency-key': '17' })).status).to.equal(400);
    expect((await post(to, '{', ASYNC)).status).to.equal(400);
    expect((await post(to, '{}', { ...ASYNC, 'content-type': 'text/plain' })).status).to.equal(415);
    expect((await fetch(to, { headers: ASYNC })).status).to.equal(405);
    expect(await (await post(to, `"${'x'.repeat(600_000)}"`, ASYNC)).text()).to.include('MESSAGE_TOO_LARGE');
    expect((await post(`${to}/jobs/x`)).headers.get('allow')).to.equal('GET, DELETE');
    expect(await stored()).to.deep.equal(before);
  });

  it("rejects a stream's job with a second message in its query, as it does the call", async () => {
    expect((await post(`${url}/count?message={"to":1}`, '{"to":2}', { ...ASYNC, ...ADA })).status).to.equal(400);
  });

  it('lets the pages of listed origins read the location and cancel', async () => {
    const { headers } = await post(`${url}/echo`, '1', { ...ASYNC, ...ADA, origin: ORIGIN });
    expect(headers.get('access-control-expose-headers')).to.include('location');
    const job = `${url}/${headers.get('location')}`;
    const preflight = await fetch(job, { method: 'OPTIONS', headers: { origin: ORIGIN } });
    expect(preflight.headers.get('access-control-allow-methods')).to.equal('DELETE');
    expect(
      (await fetch(job, { method: 'DELETE', headers: { ...ADA, origin: 'https://example.org' } })).status,
    ).to.equal(403);
  });

  it("exposes neither the directors' job service nor unlisted methods", async () => {
    const create = (options: GatewayOptions) => () => createGateway(site.client, options);
    for (const entry of ['*', '*.*', 'flotilla.*', 'flotilla.jobs.*', 'flotilla.jobs.get', JobService]) {
      expect(create({ services: [entry] })).to.throw(/list of services/);
    }
    for (const name of ['flotilla.jobs.get', 'other.method', 'test.web.collect', 'test.web.*']) {
      expect(create({ services: [Web], jobs: [name] })).to.throw(`jobs has ${name}`);
    }
    expect(create({ services: ['test.web.*'], jobs: ['test.web.*'] })).to.throw('jobs has test.web.*');
    expect((await post(`${open}/flotilla.jobs/queues`, '{}', ASYNC)).status).to.equal(404);
  });
});
