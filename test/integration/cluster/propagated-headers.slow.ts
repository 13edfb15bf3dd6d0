import { expect } from 'chai';
import { createGateway } from '../../../src/http/index.js';
import {
  batched,
  Cluster,
  type ClusterClient,
  defineService,
  type Headers,
  implement,
  inProcesses,
  inThreads,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { Echo, echo, Front, front, relay } from './propagating-handlers.js';

const HANDLERS = new URL('./propagating-handlers.js', import.meta.url);
const KINDS = ['unary', 'byName', 'serverStream', 'clientStream', 'bidiStream', 'actor', 'job', 'child'];

const Other = defineService('other', {
  ownClient: unary<void, Record<string, Headers>>(),
  batch: batched<number, Record<string, Headers>>({ sizeMax: 2, waitMs: 60_000 }),
});

const id = (value: string): Headers => ({ 'x-request-id': value });
const inEveryKind = (headers: Headers): object => Object.fromEntries(KINDS.map((kind) => [kind, headers]));

describe('rpc.propagateHeaders', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  const other = implement(Other, {
    ownClient: async (_input, context) => ({
      withContext: await client.service(Echo).one(undefined, { context }),
      withCopy: await client.service(Echo).one(undefined, { context: { ...context } }),
      withParent: await (await jobs(client).service(Echo).one(undefined, { parent: context })).result(),
      unrelated: await client.service(Echo).one(),
    }),
    async batch(_inputs, context) {
      const shared = await context.client.service(Echo).one();
      return context.calls.map(async (call) => ({ shared, own: await call.client.service(Echo).one() }));
    },
  });

  before(async () => {
    const rpc = { propagateHeaders: ['X-Request-Id', 'constructor'] };
    cluster = await Cluster.local({ workers: 1, services: [echo, relay, other], rpc, logger: silentLogger });
    client = await cluster.client({ timeoutMs: 120_000 });
  });
  after(() => cluster.close());

  for (const [where, service, protocol] of [
    ['the main thread', front, 'quic'],
    ['a pooled thread', inThreads(Front, HANDLERS, { threads: 1 }), 'quic'],
    ['a pooled process', inProcesses(Front, HANDLERS, { processes: 1 }), 'tcp'],
  ] as const) {
    it(`passes only the named headers of each call or job from ${where} into every kind of call`, async () => {
      await using _worker = await cluster.addWorker({ services: [service], transport: { protocol } });
      const { everyKind } = (await cluster.client()).service(Front);
      const job = await jobs(client)
        .service(Front)
        .everyKind({}, { headers: id('job') });
      const results = await Promise.all([
        everyKind({}, { headers: { ...id('a'), authorization: 'secret' } }),
        everyKind({ 'X-Request-ID': 'explicit' }, { headers: id('b') }),
        everyKind({}),
        job.result(),
      ]);
      expect(results).to.deep.equal([id('a'), id('explicit'), {}, id('job')].map(inEveryKind));
    });
  }

  it('passes nothing on from a worker that names no header', async () => {
    await using _worker = await cluster.addWorker({ services: [front], rpc: { propagateHeaders: [] } });
    const { everyKind } = (await cluster.client()).service(Front);
    expect(await everyKind({}, { headers: id('a') })).to.deep.equal(inEveryKind({}));
  });

  it('follows an HTTP request through another client only where that is given the context', async () => {
    const gateway = createGateway(client, { services: [Other], requestHeaders: ['x-request-id'] });
    const headers = { 'content-type': 'application/json', ...id('http') };
    const reply = await gateway(
      new Request('http://localhost/other/ownClient', { method: 'POST', headers, body: '{}' }),
    );
    expect(await reply.json()).to.deep.equal({
      withContext: id('http'),
      withCopy: id('http'),
      withParent: id('http'),
      unrelated: {},
    });
  });

  it('keeps the callers of a batch apart', async () => {
    const results = await Promise.all(['a', 'b'].map((each) => client.service(Other).batch(0, { headers: id(each) })));
    expect(results).to.deep.equal([
      { shared: {}, own: id('a') },
      { shared: {}, own: id('b') },
    ]);
  });
});
