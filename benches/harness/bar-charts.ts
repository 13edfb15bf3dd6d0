import type { Row } from './row.js';
import { intervalOf } from './spread.js';
import type { ChartedFigure, Suite } from './suite.js';

/** One metric of one case, with a bar for each system. */
export interface BarChart extends Pick<ChartedFigure, 'title' | 'unit'> {
  readonly better: ChartedFigure['better'] | undefined;
  readonly bars: readonly Bar[];
}

export interface Bar extends Pick<Row, 'value' | 'low' | 'high'> {
  readonly label: string;
  readonly isFlotilla: boolean;
}

/**
 * Selects and labels the results that `--plot` draws: the suite's `charts` that were measured. If there are none, every
 * case gets a chart for each metric in `plotted`, or else for its first metric.
 */
export function barChartsOf(
  rows: readonly Row[],
  { charts = [], plotted }: Pick<Suite, 'charts' | 'plotted'>,
): BarChart[] {
  const named = charts
    .map(({ case: name, metric, ...text }) => ({ ...text, bars: barsOf(rows, name, metric) }))
    .filter(({ bars }) => bars.length > 0);
  if (named.length > 0) return named;
  return [...new Set(rows.map((row) => row.case))].flatMap((name) => {
    const units = new Map(rows.filter((row) => row.case === name).map(({ metric, unit }) => [metric, unit]));
    const first = [...units.keys()].slice(0, 1);
    const chosen = [...new Set(plotted ?? [...first, 'p99Ms'])].filter((metric) => units.has(metric));
    return (chosen.length > 0 ? chosen : first).map((metric) => {
      const unit = units.get(metric) ?? '';
      return { title: `${name}: ${metric}`, unit, better: betterOf(unit), bars: barsOf(rows, name, metric) };
    });
  });
}

function barsOf(rows: readonly Row[], name: string, metric: string): Bar[] {
  return rows
    .filter((row) => row.case === name && row.metric === metric)
    .map((row) => {
      const label = LABELS[row.system] ?? row.system;
      return { value: row.value, ...intervalOf(row), label, isFlotilla: label.startsWith('Flotilla') };
    });
}

/** A unit such as `%` does not tell. */
function betterOf(unit: string): BarChart['better'] {
  if (/^(calls|messages|ops|jobs|events|MB|MiB|Mbit)\/s$/.test(unit)) return 'higher';
  return /^(s|ms|us|B|bytes|MB|MiB)$/.test(unit) ? 'lower' : undefined;
}

const LABELS: Readonly<Record<string, string>> = {
  flotilla: 'Flotilla',
  addon: 'Flotilla (addon)',
  matrixai: 'Flotilla (matrixai)',
  'matrixai-collect': 'Flotilla (forced GC)',
  tcp: 'Flotilla (TCP)',
  floor: 'Node.js floor',
  'grpc-go-tuned': 'grpc-go, tuned',
  http2: 'node:http2',
  https: 'node:https',
  rpcnet: 'RpcNet',
  nats: 'NATS',
  jetstream: 'JetStream, no fsync',
  'jetstream-fsync': 'JetStream, fsync',
};
