import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  type ReadableSpan,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import { expect } from 'chai';
import {
  bidiStream,
  Cluster,
  type ClusterClient,
  clientStream,
  defineService,
  implement,
  RpcError,
  serverStream,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { errorOf, until } from './support.js';

const Prices = defineService('prices', {
  get: unary<string, number>({ idempotent: true }),
  feed: serverStream<null, number>(),
});
const Shop = defineService('my.shop', {
  total: unary<readonly string[], number>(),
  follow: serverStream<null, number>(),
  add: clientStream<number, number>(),
  chat: bidiStream<number, number>(),
  refuse: unary<null, null>(),
  fail: unary<null, null>(),
  redirect: unary<null, null>(),
  state: unary<null, string | undefined>(),
});

const prices = implement(Prices, {
  get: (item) => item.length,
  feed: async function* () {
    for (let price = 1; ; price++) yield price;
  },
});
const shop = implement(Shop, {
  total: async (items, { client }) => {
    const each = await Promise.all(items.map((item) => client.service(Prices).get(item)));
    return each.reduce((sum, price) => sum + price, 0);
  },
  follow: async function* (_, { client }) {
    for await (const price of client.service(Prices).feed(null)) {
      yield price;
      if (price === 3) break;
    }
  },
  add: async (numbers) => {
    let sum = 0;
    for await (const each of numbers) sum += each;
    return sum;
  },
  chat: async function* (numbers) {
    for await (const each of numbers) yield each + 1;
  },
  refuse: () => {
    throw new RpcError('NOT_FOUND', 'there is no such thing');
  },
  fail: () => {
    throw new TypeError('a mistake in the handler: the input does not match its schema: secret');
  },
  redirect: () => {
    throw RpcError.of('ACTOR_MOVED', 'another worker owns the actor');
  },
  state: (_, { headers }) => headers.tracestate,
});

const TRACE = '0af7651916cd43dd8448eb211c80319c';

describe('tracing()', () => {
  const exporter = new InMemorySpanExporter();
  let cluster: Cluster;
  let client: ClusterClient;
  const logged: object[] = [];
  const error = (fields: object) =>
    void logged.push({ ...fields, spanId: trace.getActiveSpan()?.spanContext().spanId });

  before(async () => {
    new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
    cluster = await Cluster.local({ workers: 0, services: [prices, shop], logger: { ...silentLogger, error } });
    const admin = await cluster.client();
    await admin.admin.setAccess('worker:*', ['call:*']);
    await cluster.addWorker({ interceptors: [tracing()] });
    client = await cluster.client({ interceptors: [tracing()] });
    await until(() => client.workers().length === 1);
  });
  beforeEach(() => exporter.reset());
  after(async () => {
    await cluster.close();
    for (const api of [trace, context, propagation]) api.disable();
  });

  /** The finished spans as `kind name`, each preceded by the names of its ancestors. Waits until there are `count`. */
  async function paths(count: number): Promise<string[]> {
    const spans = await finished(count);
    const path = (span: ReadableSpan): string => {
      const parent = spans.find((each) => each.spanContext().spanId === span.parentSpanContext?.spanId);
      const own = `${SpanKind[span.kind]} ${span.name}`;
      return parent === undefined ? own : `${path(parent)} > ${own}`;
    };
    return spans.map(path).sort();
  }

  async function finished(count: number): Promise<ReadableSpan[]> {
    await until(() => exporter.getFinishedSpans().length >= count);
    return exporter.getFinishedSpans();
  }

  async function spanOf(kind: SpanKind, count = 2): Promise<ReadableSpan> {
    const span = (await finished(count)).find((each) => each.kind === kind);
    if (span === undefined) throw new Error('there is no such span');
    return span;
  }

  it("logs an exception within the handler's span, and with its trace id if the caller has no trace", async () => {
    await using untraced = await cluster.client();
    const { failureId } = await errorOf(untraced.service(Shop).fail(null, { waitForReady: true }));
    const { traceId, spanId } = (await finished(1))[0]!.spanContext();
    expect(logged.at(-1)).to.include({ failureId, traceId, spanId });
  });

  it("records the id of a failure in the caller's span", async () => {
    const { failureId } = await errorOf(client.service(Shop).fail(null));
    const span = (await finished(2)).find(({ kind }) => kind === SpanKind.CLIENT);
    expect(span?.attributes).to.include({ 'flotilla.failure_id': failureId });
  });

  it('produces one trace from an HTTP request through client, worker and nested calls', async () => {
    const server = createServer(async (request, response) => {
      const caller = propagation.extract(context.active(), request.headers);
      await trace.getTracer('test').startActiveSpan('GET /', { kind: SpanKind.SERVER }, caller, async (span) => {
        response.end(String(await client.service(Shop).total(['ab', 'c'])));
        span.end();
      });
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const headers = { traceparent: `00-${TRACE}-b7ad6b7169203331-01` };
    const answer = await fetch(`http://127.0.0.1:${port}/`, { headers });
    expect(await answer.text()).to.equal('3');
    server.close();
    const outer = 'SERVER GET / > CLIENT my.shop/total > SERVER my.shop/total';
    expect(await paths(7)).to.deep.equal([
      'SERVER GET /',
      'SERVER GET / > CLIENT my.shop/total',
      outer,
      `${outer} > CLIENT prices/get`,
      `${outer} > CLIENT prices/get`,
      `${outer} > CLIENT prices/get > SERVER prices/get`,
      `${outer} > CLIENT prices/get > SERVER prices/get`,
    ]);
    for (const span of exporter.getFinishedSpans()) expect(span.spanContext().traceId).to.equal(TRACE);
  });

  it('covers streams until their end, with the calls that their handlers make', async () => {
    const got: number[] = [];
    for await (const price of client.service(Shop).follow(null)) got.push(price);
    expect(got).to.deep.equal([1, 2, 3]);
    const outer = 'CLIENT my.shop/follow > SERVER my.shop/follow';
    expect(await paths(4)).to.deep.equal([
      'CLIENT my.shop/follow',
      outer,
      `${outer} > CLIENT prices/feed`,
      `${outer} > CLIENT prices/feed > SERVER prices/feed`,
    ]);
    const codes = exporter.getFinishedSpans().map(({ name, attributes }) => [name, attributes[CODE]].join(' '));
    expect(new Set(codes)).to.deep.equal(new Set(['my.shop/follow OK', 'prices/feed CANCELLED']));
  });

  it('covers client streams', async () => {
    expect(await client.service(Shop).add([1, 2])).to.equal(3);
    const got: number[] = [];
    for await (const each of client.service(Shop).chat([1, 2])) got.push(each);
    expect(got).to.deep.equal([2, 3]);
    expect(await paths(4)).to.deep.equal([
      'CLIENT my.shop/add',
      'CLIENT my.shop/add > SERVER my.shop/add',
      'CLIENT my.shop/chat',
      'CLIENT my.shop/chat > SERVER my.shop/chat',
    ]);
  });

  it('has the attributes of the semantic conventions', async () => {
    await client.service(Prices).get('a');
    const [worker] = cluster.workers;
    const engine = worker?.metrics().find(({ name }) => name === 'transport_info')?.samples[0]?.labels?.engine;
    const common = {
      'rpc.system.name': 'flotilla',
      'rpc.method': 'prices/get',
      'network.transport': engine === 'none' ? 'tcp' : 'quic',
      'rpc.response.status_code': 'OK',
    };
    const caller = await spanOf(SpanKind.CLIENT);
    const address = { 'server.address': '127.0.0.1', 'server.port': worker?.address.port };
    expect(caller.attributes).to.deep.equal({ ...common, ...address });
    const { attributes } = await spanOf(SpanKind.SERVER);
    expect(attributes).to.deep.include({ ...common, 'client.address': '127.0.0.1' });
  });

  it('reports TCP as the transport of calls that use the fallback', async () => {
    const transport = { protocol: 'tcp' } as const;
    await using overTcp = await Cluster.local({ workers: 0, services: [prices], transport, logger: silentLogger });
    await overTcp.addWorker({ interceptors: [tracing()] });
    const caller = await overTcp.client({ interceptors: [tracing()] });
    await caller.service(Prices).get('a', { waitForReady: true });
    for (const kind of [SpanKind.CLIENT, SpanKind.SERVER]) {
      expect((await spanOf(kind)).attributes).to.include({ 'network.transport': 'tcp' });
    }
  });

  it('records errors by code, and on the server span only server errors', async () => {
    await errorOf(client.service(Shop).refuse(null));
    const refused = { 'error.type': 'NOT_FOUND', 'flotilla.reason': 'APPLICATION', [CODE]: 'NOT_FOUND' };
    const caller = await spanOf(SpanKind.CLIENT);
    expect(caller.attributes).to.deep.include(refused);
    expect(caller.status).to.deep.equal({ code: SpanStatusCode.ERROR, message: 'there is no such thing' });
    const server = await spanOf(SpanKind.SERVER);
    expect(server.status.code).to.equal(SpanStatusCode.UNSET);
    expect(server.attributes)
      .to.include({ [CODE]: 'NOT_FOUND' })
      .and.to.not.have.property('error.type');
  });

  it('does not mark a redirect as a failure of the server', async () => {
    await errorOf(client.service(Shop).redirect(null));
    const server = await spanOf(SpanKind.SERVER);
    expect(server.attributes).to.include({ [CODE]: 'UNAVAILABLE', 'flotilla.reason': 'ACTOR_MOVED' });
    expect(server.status.code).to.equal(SpanStatusCode.UNSET);
  });

  it('records the stack of a handler that throws, which its caller does not get', async () => {
    await errorOf(client.service(Shop).fail(null));
    const server = await spanOf(SpanKind.SERVER);
    expect(server.attributes).to.include({ [CODE]: 'INTERNAL', 'error.type': 'INTERNAL' });
    const [event] = server.events;
    expect(event?.attributes?.['exception.stacktrace']).to.include('TypeError: a mistake in the handler');
    expect(JSON.stringify([server.events, server.status])).not.to.include('secret');
    expect((await spanOf(SpanKind.CLIENT)).events).to.deep.equal([]);
  });

  it('propagates the trace state and keeps the caller’s own headers', async () => {
    const headers = { traceparent: `00-${TRACE}-b7ad6b7169203331-01`, tracestate: 'vendor=1' };
    const call = () => client.service(Shop).state(null, { headers: { own: 'yes' } });
    expect(await context.with(propagation.extract(context.active(), headers), call)).to.equal('vendor=1');
  });

  it('covers each worker of a broadcast call', async () => {
    await client.callAllWorkers('prices.get', 'a');
    expect(await paths(2)).to.deep.equal(['CLIENT prices/get', 'CLIENT prices/get > SERVER prices/get']);
  });

  it('finds the span of the handler when the active context is lost', async () => {
    context.disable();
    try {
      await client.service(Shop).total(['a']);
      expect(await paths(4)).to.include(
        'CLIENT my.shop/total > SERVER my.shop/total > CLIENT prices/get > SERVER prices/get',
      );
    } finally {
      new NodeTracerProvider().register();
    }
  });
});

const CODE = 'rpc.response.status_code';
