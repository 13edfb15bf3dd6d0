/** Traces an HTTP request, the worker calls that it makes and their nested calls, and prints the trace. */
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { context, propagation, SpanKind, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { Cluster, defineService, implement, unary } from 'flotilla-rpc';
import { tracing } from 'flotilla-rpc/tracing';
import { printTrace } from './print-trace.js';

const exporter = new InMemorySpanExporter();
// ANCHOR: provider
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
provider.register();
// ANCHOR_END: provider

const Prices = defineService('prices', { get: unary<{ item: string }, number>({ idempotent: true }) });
const Cart = defineService('cart', { total: unary<{ items: string[] }, number>() });
const prices = implement(Prices, { get: ({ item }) => item.length });
const cart = implement(Cart, {
  total: async ({ items }, { client }) => {
    let total = 0;
    for (const item of items) total += await client.service(Prices).get({ item });
    return total;
  },
});

await using cluster = await Cluster.local({ workers: 0, services: [prices, cart] });
// ANCHOR: tracing
await cluster.addWorker({ interceptors: [tracing()] });
const client = await cluster.client({ interceptors: [tracing()] });
// ANCHOR_END: tracing

// The package @opentelemetry/instrumentation-http creates such spans automatically.
const server = createServer(async (request, response) => {
  const caller = propagation.extract(context.active(), request.headers);
  await trace.getTracer('shop').startActiveSpan('GET /total', { kind: SpanKind.SERVER }, caller, async (span) => {
    const total = await client.service(Cart).total({ items: ['rope', 'anchor'] }, { waitForReady: true });
    response.end(`total: ${total}\n`);
    span.end();
  });
});
await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
const { port } = server.address() as AddressInfo;
const answer = await fetch(`http://127.0.0.1:${port}/total`);
process.stdout.write(await answer.text());
server.close();

printTrace(exporter.getFinishedSpans());
