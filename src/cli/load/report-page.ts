/** The contents of the page that `--report` writes. */
import type { ReportChart, ReportPage } from '../../dashboard/index.js';
import type { LatencyHistogram } from './record.js';
import type { ReportParts } from './report.js';
import { clusterTables, summaryOf, tablesOf } from './report-text.js';
import { type SweepReport, stepsTable, sweepSummary } from './sweep-report.js';
import type { TestPeriod } from './test-period.js';
import type { Interval } from './timeline.js';
import { type JudgedReport, unitOf } from './verdict.js';
import { ID_ORDER, type WorkerEvent } from './worker-log.js';

export function testPage(report: JudgedReport, parts: ReportParts): ReportPage {
  const stream = parts.methods.get(report.method)?.stream;
  const histograms: Record<string, LatencyHistogram | undefined> =
    report.kind === 'script'
      ? Object.fromEntries([...parts.methods].map(([name, { record }]) => [name, record.latencies]))
      : { 'first message': stream?.firstMessages, 'gap between messages': stream?.gaps };
  const percentiles = percentileChart([[unitOf(report), parts.record.latencies], ...Object.entries(histograms)]);
  const charts = [...timeCharts(unitOf(report), parts.period, report.workerEvents), percentiles].filter(hasValues);
  return { ...headOf(report), summary: summaryOf(report), charts, tables: tablesOf(report) };
}

function headOf({ method, verdict, problems, notes }: JudgedReport | SweepReport) {
  return { title: method, verdict, problems, notes };
}

export function sweepPage(report: SweepReport, period: TestPeriod): ReportPage {
  const { steps } = report;
  const x = { unit: 'offered', values: steps.map(({ perSecond }) => perSecond.offered) } as const;
  const rates: ReportChart = {
    title: 'Outcomes by offered load',
    x,
    unit: 'perSecond',
    series: (['successful', 'shed', 'timedOut', 'failed', 'unsent'] as const)
      .map((key) => ({
        label: key === 'timedOut' ? 'timed out' : key,
        values: steps.map(({ perSecond }) => perSecond[key]),
      }))
      .filter(({ values }, at) => at === 0 || values.some((value) => value > 0)),
  };
  const latencies: ReportChart = {
    title: 'Latency by offered load',
    x,
    unit: 'ms',
    series: (['p50', 'p99'] as const).map((key) => ({
      label: key,
      values: steps.map(({ latencyMs }) => latencyMs?.[key] ?? null),
    })),
  };
  const charts = [rates, latencies, ...timeCharts('calls', period, report.workerEvents)].filter(hasValues);
  const tables = [stepsTable(steps), ...clusterTables(report)];
  return { ...headOf(report), summary: sweepSummary(report), charts, tables };
}

function timeCharts(unit: string, period: TestPeriod, events: readonly WorkerEvent[]): ReportChart[] {
  const [timeline, elapsedMs] = [period.timeline, period.nowMs()];
  if (timeline === undefined) return [];
  timeline.end(elapsedMs);
  const { intervalMs, intervals } = timeline;
  const lengthMs = (at: number): number => (at === intervals.length - 1 ? elapsedMs - at * intervalMs : intervalMs);
  const changes = events.map(({ atMs, worker, event }) => ({ atMs, label: `${worker} ${event}` }));
  const common = {
    x: { unit: 'seconds', values: intervals.map((_, at) => (at * intervalMs + lengthMs(at) / 2) / 1_000) },
    marks: [...timeline.marks, ...changes].map(({ atMs, label }) => ({ at: atMs / 1_000, label })),
  } as const;
  const rate = (label: string, count: (interval: Interval) => number) => ({
    label,
    values: intervals.map((interval, at) => (1_000 * count(interval)) / lengthMs(at)),
  });
  // Later lines are drawn over earlier ones.
  const percentiles = (name: 'latencies' | 'firstMessages') =>
    Object.entries({ max: 100, p99: 99, p50: 50 }).map(([label, percentile]) => ({
      label,
      values: intervals.map((interval) =>
        interval[name].count === 0 ? null : interval[name].percentileMs(percentile),
      ),
    }));
  const outcomes = [rate('successful', ({ successes }) => successes), rate('failed', ({ failed }) => failed)];
  return [
    { title: `Rate of ${unit}`, unit: 'perSecond', series: outcomes, ...common },
    { title: `Latency of ${unit}`, unit: 'ms', series: percentiles('latencies'), ...common },
    { title: 'Time to the first message', unit: 'ms', series: percentiles('firstMessages'), ...common },
    {
      title: 'Messages received',
      unit: 'perSecond',
      series: [rate('messages', ({ messages }) => messages)],
      ...common,
    },
    { title: 'Share of each worker', unit: 'share', series: workerShares(intervals, events), ...common },
  ];
}

/** In a large cluster, the chart has the workers that have changed, and then the busiest. */
function workerShares(intervals: readonly Interval[], events: readonly WorkerEvent[]): ReportChart['series'] {
  const sum = (counts: Iterable<number>): number => [...counts].reduce((total, count) => total + count, 0);
  const changed = new Set(events.map(({ worker }) => worker));
  const totals = intervals.map(({ workers }) => sum(workers.values()));
  return [...new Set(intervals.flatMap(({ workers }) => [...workers.keys()]))]
    .map((id) => ({ id, counts: intervals.map(({ workers }) => workers.get(id) ?? 0) }))
    .sort((a, b) => Number(changed.has(b.id)) - Number(changed.has(a.id)) || sum(b.counts) - sum(a.counts))
    .slice(0, SERIES_MAX)
    .sort((a, b) => ID_ORDER.compare(a.id, b.id))
    .map(({ id, counts }) => ({
      label: id,
      values: counts.map((count, at) => (totals[at] ? count / totals[at] : null)),
    }));
}

/** The horizontal axis counts the nines of the percentile, as far as the number of samples supports them. */
function percentileChart(all: readonly (readonly [string, LatencyHistogram | undefined])[]): ReportChart {
  const measured = all.flatMap(([label, histogram]) => (histogram?.count ? [{ label, histogram }] : []));
  const ninesMax = Math.ceil(Math.log10(Math.max(10, ...measured.map(({ histogram }) => histogram.count))));
  const nines = Array.from({ length: POINTS_PER_NINE * ninesMax + 1 }, (_, at) => at / POINTS_PER_NINE);
  return {
    title: 'Latency by percentile',
    x: { unit: 'nines', values: nines },
    unit: 'ms',
    series: measured.slice(0, SERIES_MAX).map(({ label, histogram }) => ({
      label,
      values: nines.map((count) => histogram.percentileMs(100 - 100 / 10 ** count)),
    })),
  };
}

function hasValues({ series }: ReportChart): boolean {
  return series.some(({ values }) => values.some((value) => value !== null && value > 0));
}

const SERIES_MAX = 16;
const POINTS_PER_NINE = 20;
