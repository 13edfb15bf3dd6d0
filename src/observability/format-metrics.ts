import type { Metric as RegisteredMetric, Registry } from '@prometheus-io/client';
import { nextIteration } from '../system/index.js';
import type { Metric, Sample } from './metric.js';

/** A node that reports metrics: a `Director`, `Worker` or `ClusterClient`. */
export interface MeasuredNode {
  readonly id?: string;
  metrics(): readonly Metric[];
}

/**
 * Returns the metrics of the given nodes in the Prometheus text format. A program with its own registry appends this to
 * its response: `await register.metrics() + await formatMetrics(worker, client)`. All names begin with `flotilla_`.
 * With several nodes, each sample has the label `node`. All values are read together; large outputs are formatted over
 * several event-loop iterations.
 */
export async function formatMetrics(...nodes: readonly MeasuredNode[]): Promise<string> {
  const { Registry } = await import('@prometheus-io/client');
  const merged = new Map<string, Metric>();
  for (const [at, node] of nodes.entries()) {
    for (const metric of node.metrics()) {
      const samples = nodes.length === 1 ? metric.samples : ofNode(metric.samples, node.id ?? `client-${at}`);
      merged.set(metric.name, { ...metric, samples: [...(merged.get(metric.name)?.samples ?? []), ...samples] });
    }
  }
  const registry = new Registry();
  const texts: string[] = [];
  let samplesSinceYield = 0;
  for (const metric of merged.values()) {
    if (metric.samples.length === 0) continue;
    samplesSinceYield += metric.samples.length;
    if (samplesSinceYield > SAMPLES_PER_YIELD) {
      await nextIteration();
      samplesSinceYield = metric.samples.length;
    }
    texts.push(await registry.getSingleMetricAsString(register(registry, metric)));
  }
  return `${texts.join('\n\n')}\n`;
}

function ofNode(samples: readonly Sample[], node: string): Sample[] {
  return samples.map(({ labels, ...rest }) => ({ labels: { node, ...labels }, ...rest }));
}

/** Returns the standard Node.js process metrics: CPU time, memory, open files, garbage collection. */
export async function formatProcessMetrics(): Promise<string> {
  processRegistry ??= import('@prometheus-io/client').then(({ collectDefaultMetrics, Registry }) => {
    const registry = new Registry();
    // The metrics of utilization are omitted, so their timer need not wake an idle node ten times a second.
    const options = { register: registry, eventLoopUtilizationTimeout: DAY_MS };
    collectDefaultMetrics(options);
    for (const name of MISNAMED) registry.removeSingleMetric(name);
    return registry;
  });
  return await (await processRegistry).metrics();
}

/** @prometheus-io/client calls `get` when it formats a metric, so the values can come from any source. Returns the full name. */
function register(registry: Registry, { name, type, help, samples }: Metric): string {
  const full = `flotilla_${name}`;
  const values = samples.map(({ labels = {}, value, part }: Sample) => {
    return { labels, value, ...(part === undefined ? {} : { metricName: `${full}_${part}` }) };
  });
  const described = { name: full, help, type, values, aggregator: 'sum' };
  registry.registerMetric({ name: full, get: async () => described } as unknown as RegisteredMetric);
  return full;
}

/** Formatting this many samples takes a few milliseconds. */
const SAMPLES_PER_YIELD = 2_000;
let processRegistry: Promise<Registry> | undefined;
const DAY_MS = 86_400_000;
/** `promtool check metrics` rejects gauges that are named like counters, and names that include a type. */
const MISNAMED = [
  'nodejs_active_handles_total',
  'nodejs_active_requests_total',
  'nodejs_active_resources_total',
  'nodejs_eventloop_utilization_histogram',
  'nodejs_eventloop_utilization_summary',
];
