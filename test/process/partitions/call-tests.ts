import { hash, randomBytes } from 'node:crypto';
import { SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { expect } from 'chai';
import { Index, Search } from '../../../examples/search/service.js';
import type { ClientInterceptor, ClusterCallOptions } from '../../../src/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { until } from '../cli/flotilla.js';
import { Deployment, type Protocol, recordingWorkers } from './deployment.js';
import { Load } from './load.js';
import { Tally } from './services.js';

type TallyClient = ReturnType<typeof Tally.at>;

export function describeCalls(protocol: Protocol): void {
  describe(`calls to partitions, over ${protocol}`, () => {
    let deployment: Deployment;

    before(async () => {
      deployment = new Deployment(protocol);
      await deployment.start();
    });

    after(() => deployment.stop());

    it('deliver an upload of 32 MB whole after a redirect', async () => {
      const chunks = randomChunks(500);
      await untilRedirected(deployment, async (tally, options) => {
        expect(await tally.digest(chunks.values(), options)).to.equal(hash('sha256', Buffer.concat(chunks)));
      });
    });

    it('deliver a bidirectional stream whole after a redirect', async () => {
      const chunks = randomChunks(100);
      await untilRedirected(deployment, async (tally, options) => {
        const echoed = await Array.fromAsync(tally.echo(chunks.values(), options));
        expect(hash('sha256', Buffer.concat(echoed))).to.equal(hash('sha256', Buffer.concat(chunks)));
      });
    });

    it('pass a client interceptor once for each partition', async () => {
      const methods: string[] = [];
      const record: ClientInterceptor = (next) => (request) => {
        methods.push(request.method.name);
        return next(request);
      };
      await using client = await deployment.connect({ interceptors: [record] });
      await Index.at(client, { key: 'a' }).put({ id: 'a', body: 'intercepted' });
      await Tally.all(client).read();
      expect(methods).to.deep.equal(['index.put', ...Array(Tally.count).fill('tally.read')]);
    });

    it('belong to the trace of the call that has caused them', () => expectOneTrace(deployment));

    it('run exactly once if hundreds are in flight while their partitions move', async () => {
      const { client } = deployment;
      const load = new Load(300, (caller) => Tally.at(client, { key: String(caller) }).increment(400));
      await load.during(async () => {
        await deployment.addWorker();
        await deployment.balanced();
        await deployment.drainWorker('w1');
      });
      expect(load.failures).to.deep.equal([]);
      const values = (await Tally.all(client).read()).map((part) =>
        part.ok ? part.value : expect.fail(part.error.message),
      );
      expect(values.reduce((sum, value) => sum + value)).to.equal(load.successCount);
    });
  });
}

/** A client that knows no owner picks any worker, so new clients make the call until one has picked the wrong one. */
async function untilRedirected(
  deployment: Deployment,
  call: (tally: TallyClient, options: ClusterCallOptions) => Promise<void>,
): Promise<void> {
  for (let attempt = 0; ; attempt += 1) {
    await using client = await deployment.connect();
    const workers: string[] = [];
    await call(Tally.at(client, { partition: attempt % Tally.count }), recordingWorkers(workers));
    if (new Set(workers).size > 1) return;
  }
}

async function expectOneTrace(deployment: Deployment): Promise<void> {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  try {
    await using client = await deployment.connect({ interceptors: [tracing()] });
    await client.service(Search).query({ text: 'traced', limit: 1 });
  } finally {
    trace.disable();
  }
  const { traceId, spanId } = exporter.getFinishedSpans()[0]?.spanContext() ?? expect.fail('the client has no span');
  const childrenOf = (id: string | undefined) => deployment.spans().filter(({ parentId }) => parentId === id);
  const nested = () => childrenOf(childrenOf(spanId)[0]?.id);
  // The lines of the workers can arrive after the reply.
  await until(() => nested().length >= Index.count && nested().every(({ id }) => childrenOf(id).length > 0));

  expect(nested()).to.have.length(Index.count);
  for (const call of nested()) {
    expect(call).to.include({ name: 'index/query', kind: SpanKind.CLIENT, traceId });
    for (const served of childrenOf(call.id)) expect(served).to.include({ name: 'index/query', kind: SpanKind.SERVER });
  }
  expect(deployment.spans().filter(({ status }) => status === SpanStatusCode.ERROR)).to.deep.equal([]);
}

function randomChunks(count: number): Buffer[] {
  return Array.from({ length: count }, () => randomBytes(64_000));
}
