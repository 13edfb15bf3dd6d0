import { countersOf, type Metric, type Sample, single, sizes } from '../observability/index.js';
import type { RpcServer } from '../rpc/index.js';
import { CLASSES, callDurations } from './metrics.js';

/** The metrics of the calls that a server handles. */
export function serverMetrics(server: RpcServer): Metric[] {
  const inFlight = CLASSES.map((name): Sample => ({ labels: { class: name }, value: server.inFlightOf(name) }));
  const batches = server.methods.batchSizes().map(({ method, sizes: latency }) => ({ labels: { method }, latency }));
  return [
    { name: 'calls_in_flight', type: 'gauge', help: 'Calls whose handler has not finished.', samples: inFlight },
    single('gauge', 'backlog_calls', 'Calls waiting for the event loop.', server.backlog.size),
    single('gauge', 'connections', 'Open connections from the callers of this node.', server.connectionCount),
    callDurations(
      'server_call_duration_seconds',
      'Time from start to end of served calls.',
      server.methods.latencies(),
    ),
    methodInfo(server),
    ...(batches.length === 0 ? [] : [sizes('server_batch_calls', 'Calls per batch of a batched method.', batches)]),
    ...countersOf(server.counters),
  ];
}

/** Lets a query omit streams, whose duration is not a latency. */
function methodInfo({ methods }: RpcServer): Metric {
  const samples = methods.names
    .flatMap((name) => methods.find(name, 0) ?? [])
    .map(({ name, definition }): Sample => ({ labels: { method: name, kind: definition.kind }, value: 1 }));
  const help = 'Always 1; the labels give the kind of each served method.';
  return { name: 'server_method_info', type: 'gauge', help, samples };
}
