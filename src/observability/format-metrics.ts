import type { Metric as RegisteredMetric, Registry } from 'prom-client';
import { nextIteration } from '../system/index.js';
import { type Metric, type Sample, single } from './metric.js';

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
  processRegistry ??= import('prom-client').then(({ collectDefaultMetrics, Registry }) => {
    const registry = new Registry();
    collectDefaultMetrics({ register: registry });
    for (const name of MISNAMED) registry.removeSingleMetric(name);
    return registry;
  });
  return await (await processRegistry).metrics();
}

/** Returns metrics under the deprecated names of release 0.1.0, which alert rules may use. The HTTP endpoint serves them. */
export function deprecatedMetrics(current: readonly Metric[]): Metric[] {
  const { user, system } = process.cpuUsage();
  const use = (name: string): string => `Deprecated: use ${name}.`;
  return [
    ...current.flatMap(({ name, type, samples }) => {
      const old = DEPRECATED_NAMES.get(name);
      return old === undefined ? [] : [{ name: old, type, help: use(`flotilla_${name}`), samples }];
    }),
    single('gauge', 'process_resident_memory_bytes', use('process_resident_memory_bytes'), process.memoryUsage.rss()),
    single('counter', 'process_cpu_seconds_total', use('process_cpu_seconds_total'), (user + system) / 1e6),
    single('gauge', 'process_uptime_seconds', use('time() - process_start_time_seconds'), process.uptime()),
  ];
}

/** prom-client calls `get` when it formats a metric, so the values can come from any source. Returns the full name. */
function register(registry: Registry, { name, type, help, samples }: Metric): string {
  const full = `flotilla_${name}`;
  const values = samples.map(({ labels = {}, value, part }: Sample) => {
    return { labels, value, ...(part === undefined ? {} : { metricName: `${full}_${part}` }) };
  });
  const described = { name: full, help, type, values, aggregator: 'sum' };
  registry.registerMetric({ name: full, get: async () => described } as unknown as RegisteredMetric);
  return full;
}

/** The deprecated name of each metric that has one. */
const DEPRECATED_NAMES: ReadonlyMap<string, string> = new Map(
  [
    'messages_sent',
    'messages_received',
    'frames_sent',
    'frames_received',
    'links_opened',
    'links_broken',
    'silences',
    'restarts',
    'dropped_unreachable',
    'dropped_unknown_group',
    'refused_cluster',
    'proposals_forwarded',
    'proposals_received',
    'snapshots_sent',
    'snapshots_received',
    'snapshot_retries',
    'snapshots_resumed',
    'snapshot_bytes',
    'snapshot_bytes_sent',
    'snapshot_bytes_received',
  ].map((name) => [`raft_network_${name}_total`, `${name}_total`]),
);
/** Formatting this many samples takes a few milliseconds. */
const SAMPLES_PER_YIELD = 2_000;
let processRegistry: Promise<Registry> | undefined;
/** Gauges that are named like counters. `promtool check metrics` rejects them. */
const MISNAMED = ['nodejs_active_handles_total', 'nodejs_active_requests_total', 'nodejs_active_resources_total'];
