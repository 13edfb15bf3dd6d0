import { context, propagation, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { expect } from 'chai';
import { Cluster, defineService, implement, silentLogger, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { tracing } from '../../../src/tracing/index.js';

const Files = defineService('files', { reverse: unary<Uint8Array, Uint8Array>({ idempotent: true }) });
const files = implement(Files, { reverse: (bytes) => Buffer.from(bytes).reverse() });

describe('a job of the maximum size', () => {
  const exporter = new InMemorySpanExporter();
  before(() => new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register());
  beforeEach(() => exporter.reset());
  after(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });

  for (const protocol of ['quic', 'tcp'] as const) {
    it(`runs over ${protocol}, in the trace of a caller that has closed`, async () => {
      const options = { workers: 0, services: [files], logger: silentLogger, transport: { protocol } };
      await using cluster = await Cluster.local(options);
      const input = Buffer.alloc(511 * 1024, 'abc');
      const caller = await cluster.client({ interceptors: [tracing()] });
      await jobs(caller).service(Files).reverse(input, { id: 'a' });
      await caller.close();
      await cluster.addWorker({ interceptors: [tracing()] });
      const { reverse } = jobs(await cluster.client()).service(Files);
      expect(input.reverse().equals(await reverse.get('a').result())).to.equal(true);
      const [submit, handler] = exporter.getFinishedSpans();
      expect([submit?.name, handler?.name]).to.deep.equal(['flotilla.jobs/submit', 'files/reverse']);
      expect(handler?.parentSpanContext?.spanId).to.equal(submit?.spanContext().spanId);
    });
  }
});
