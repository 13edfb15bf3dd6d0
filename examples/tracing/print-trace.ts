import { SpanKind } from '@opentelemetry/api';
import type { ReadableSpan } from '@opentelemetry/sdk-trace-node';

/** Prints the spans of each trace as a tree. */
export function printTrace(spans: readonly ReadableSpan[], parent?: string, indent = ''): void {
  for (const span of spans.filter(({ parentSpanContext }) => parentSpanContext?.spanId === parent)) {
    console.log(`${indent}${SpanKind[span.kind].toLowerCase()} ${span.name}`);
    printTrace(spans, span.spanContext().spanId, `${indent}  `);
  }
}
