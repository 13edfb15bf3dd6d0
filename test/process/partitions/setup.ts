/** The module that the workers get as `--setup`. They name themselves in each reply, and print the spans of traced calls. */
import {
  AlwaysOffSampler,
  NodeTracerProvider,
  ParentBasedSampler,
  type SpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import type { ServerInterceptor } from '../../../src/index.js';
import { tracing } from '../../../src/tracing/index.js';

export interface PrintedSpan {
  readonly name: string;
  readonly kind: number;
  readonly traceId: string;
  readonly id: string;
  readonly parentId: string | undefined;
  readonly status: number;
}

const printer: SpanProcessor = {
  onStart: () => undefined,
  onEnd(span) {
    const { name, kind, parentSpanContext, status } = span;
    const { traceId, spanId: id } = span.spanContext();
    const printed: PrintedSpan = { name, kind, traceId, id, parentId: parentSpanContext?.spanId, status: status.code };
    console.log(`span ${JSON.stringify(printed)}`);
  },
  forceFlush: async () => undefined,
  shutdown: async () => undefined,
};
const sampler = new ParentBasedSampler({ root: new AlwaysOffSampler() });
new NodeTracerProvider({ sampler, spanProcessors: [printer] }).register();

const nameWorker: ServerInterceptor = (next) => (input, context) => {
  context.setHeader('worker', process.env.WORKER_ID ?? '');
  return next(input, context);
};

export const interceptors = [tracing(), nameWorker];
