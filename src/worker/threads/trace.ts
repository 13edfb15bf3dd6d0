/** Carries the active OpenTelemetry trace from one thread to another. */
import { createRequire } from 'node:module';

export type TraceCarrier = Readonly<Record<string, string>>;

/** `undefined` in a thread that does not use OpenTelemetry. */
export function activeTrace(): TraceCarrier | undefined {
  const api = openTelemetry();
  if (api === undefined) return undefined;
  const carrier = {};
  api.propagation.inject(api.context.active(), carrier);
  return carrier;
}

export function withinTrace<Result>(carrier: TraceCarrier | undefined, run: () => Result): Result {
  const api = carrier === undefined ? undefined : openTelemetry();
  return api === undefined ? run() : api.context.with(api.propagation.extract(api.context.active(), carrier), run);
}

function openTelemetry(): OpenTelemetry | undefined {
  if (loaded !== undefined || isMissing || !(REGISTRY in globalThis)) return loaded;
  try {
    loaded = createRequire(import.meta.url)('@opentelemetry/api') as OpenTelemetry;
  } catch {
    // Another package has its own copy, for example a monitoring agent. `tracing()` reports this case.
    isMissing = true;
  }
  return loaded;
}

type OpenTelemetry = typeof import('@opentelemetry/api');

/** The global in which every copy of the API package registers providers. */
const REGISTRY = Symbol.for('opentelemetry.js.api.1');
let loaded: OpenTelemetry | undefined;
let isMissing = false;
