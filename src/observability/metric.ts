import type { LatencyHistogram } from '../base/index.js';
import { COUNTER_HELP } from './counter-help.js';

/** A metric in the Prometheus data model. */
export interface Metric {
  /** The name without the prefix `flotilla_`, with its unit: `call_duration_seconds`. Counters end in `_total`. */
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly samples: readonly Sample[];
}

export interface Sample {
  readonly labels?: Readonly<Record<string, string>> | undefined;
  readonly value: number;
  /** The part of a histogram. */
  readonly part?: 'bucket' | 'sum' | 'count';
}

/** Creates a metric with one sample and no labels. */
export function single(type: 'counter' | 'gauge', name: string, help: string, value: number): Metric {
  return { name, type, help, samples: [{ value }] };
}

/**
 * Converts counters to metrics: `datagramsSent` becomes `flotilla_datagrams_sent_total`. Each counter needs a row in
 * `help`.
 */
export function countersOf(
  counters: object,
  prefix = '',
  labels?: Readonly<Record<string, string>>,
  help = COUNTER_HELP,
): Metric[] {
  return Object.entries(counters)
    .filter((entry): entry is [string, number] => typeof entry[1] === 'number')
    .map(([name, value]) => {
      const stem = prefix + name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
      return { name: `${stem}_total`, type: 'counter', help: help[stem] ?? stem, samples: [{ labels, value }] };
    });
}

/** Durations that share a name and differ in their labels. */
export interface LabelledLatency {
  readonly labels: Readonly<Record<string, string>>;
  readonly latency: LatencyHistogram;
}

/**
 * Creates a histogram in seconds. Its bucket bounds are powers of 2 in microseconds, at which {@link LatencyHistogram}
 * is exact.
 */
export function durations(name: string, help: string, all: readonly LabelledLatency[]): Metric {
  const samples = all.flatMap(({ labels, latency }): Sample[] => {
    const { count } = latency;
    return [
      ...BOUNDS_MS.map((ms) => bucket(labels, String(ms / 1_000), latency.countBelow(ms))),
      bucket(labels, '+Inf', count),
      { labels, value: Math.round(latency.sumMs * 1_000) / 1e6, part: 'sum' },
      { labels, value: count, part: 'count' },
    ];
  });
  return { name, type: 'histogram', help, samples };
}

/**
 * Creates a histogram of integers, such as the number of commands in a batch. Each integer is stored as that many
 * microseconds in its {@link LatencyHistogram}.
 */
export function sizes(name: string, help: string, all: readonly LabelledLatency[]): Metric {
  const samples = all.flatMap(({ labels, latency }): Sample[] => {
    const { count } = latency;
    return [
      ...SIZE_BOUNDS.map((bound) => bucket(labels, String(bound), latency.countBelow((bound + 1) / 1_000))),
      bucket(labels, '+Inf', count),
      { labels, value: Math.round(latency.sumMs * 1_000), part: 'sum' },
      { labels, value: count, part: 'count' },
    ];
  });
  return { name, type: 'histogram', help, samples };
}

function bucket(labels: LabelledLatency['labels'], le: string, value: number): Sample {
  return { labels: { ...labels, le }, value, part: 'bucket' };
}

const SIZE_BOUNDS = [1, 3, 7, 15, 31, 63, 127, 255, 511, 1_023, 4_095, 16_383];
/** From 0.128 ms to 67 s. */
const BOUNDS_MS = [7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 22, 24, 26].map((power) => 2 ** power / 1_000);
