import { setImmediate } from 'node:timers/promises';
import type { Metric as RegisteredMetric, Registry } from 'prom-client';
import type { Metric, Sample } from './metric.js';

/** A node that tells what it measures: a `Director`, `Worker` or `ClusterClient`. */
export interface MeasuredNode {
  readonly id?: string;
  metrics(): readonly Metric[];
}

/**
 * Returns what nodes of this process measure, in the text format of Prometheus. A program with a registry of its own appends
 * this to its answer: `await register.metrics() + await formatMetrics(worker, client)`. All names begin with `flotilla_`. With
 * several nodes, each sample has the label `node`. The values are read at once; long texts are made over several turns of the event loop.
 */
export async function formatMetrics(...nodes: readonly MeasuredNode[]): Promise<string> {
  const { Registry } = await import('prom-client');
  const merged = new Map<string, Metric>();
  for (const [at, node] of nodes.entries()) {
    for (const metric of node.metrics()) {
      const samples = nodes.length === 1 ? metric.samples : ofNode(metric.samples, node.id ?? `client-${at}`);
      merged.set(metric.name, { ...metric, samples: [...(merged.get(metric.name)?.samples ?? []), ...samples] });
    }
  }
  const registry = new Registry();
  const texts: string[] = [];
  let samplesInTurn = 0;
  for (const metric of merged.values()) {
    if (metric.samples.length === 0) continue;
    samplesInTurn += metric.samples.length;
    if (samplesInTurn > TURN_SAMPLES) {
      await setImmediate();
      samplesInTurn = metric.samples.length;
    }
    texts.push(await registry.getSingleMetricAsString(register(registry, metric)));
  }
  return `${texts.join('\n\n')}\n`;
}

function ofNode(samples: readonly Sample[], node: string): Sample[] {
  return samples.map(({ labels, ...rest }) => ({ labels: { node, ...labels }, ...rest }));
}

/** Returns what every program in Node.js measures: processor time, memory, open files, garbage collection. */
export async function formatProcessMetrics(): Promise<string> {
  processRegistry ??= import('prom-client').then(({ collectDefaultMetrics, Registry }) => {
    const registry = new Registry();
    collectDefaultMetrics({ register: registry });
    for (const name of MISNAMED) registry.removeSingleMetric(name);
    return registry;
  });
  return await (await processRegistry).metrics();
}

/** The library asks a metric for its values when it formats them, so they can come from anywhere. Returns the full name. */
function register(registry: Registry, { name, type, help, samples }: Metric): string {
  const full = `flotilla_${name}`;
  const values = samples.map(({ labels = {}, value, part }: Sample) => {
    return { labels, value, ...(part === undefined ? {} : { metricName: `${full}_${part}` }) };
  });
  const described = { name: full, help, type, values, aggregator: 'sum' };
  registry.registerMetric({ name: full, get: async () => described } as unknown as RegisteredMetric);
  return full;
}

/** So many samples are formatted in a few milliseconds. */
const TURN_SAMPLES = 2_000;
let processRegistry: Promise<Registry> | undefined;
/** Gauges that are named like counters. `promtool check metrics` refuses them. */
const MISNAMED = ['nodejs_active_handles_total', 'nodejs_active_requests_total', 'nodejs_active_resources_total'];
