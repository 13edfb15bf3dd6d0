import { formatCount } from '../output/format.js';
import { formatRate, milliseconds, percent } from './figures.js';
import type { LatencyHistogram } from './record.js';
import type { CallFigures, LoadReport, ReportParts } from './report.js';
import { isMet, type Threshold } from './thresholds.js';

/** Whether a test has passed. `--json` prints it with the report. */
export interface Verdict {
  /** `incomplete`: nothing has failed, but the service did not get the whole load. Only `failed` sets the exit code. */
  readonly verdict: 'passed' | 'incomplete' | 'failed';
  /** Why the test has not passed. */
  readonly problems: readonly string[];
  /** What a reader must know to interpret the figures. */
  readonly notes: readonly string[];
  readonly thresholds: readonly ThresholdResult[];
}

export interface ThresholdResult {
  readonly threshold: string;
  readonly passed: boolean;
  /** In the unit of the limit; `null` if nothing was measured, which fails the threshold. */
  readonly value: number | null;
  /** The value with its unit. */
  readonly measured: string;
}

/** A threshold on errors or unsent calls replaces the default, which allows none. */
export function verdictOf(report: LoadReport, parts: ReportParts, limits: readonly Threshold[]): Verdict {
  const thresholds = limits.map((threshold) => check(threshold, report, parts));
  const isLimited = (type: string): boolean => limits.some(({ method, metric }) => !method && metric.type === type);
  const { failed, unsent } = report;
  const [unit, sent] = [unitOf(report), sentOf(report)];
  const failures = thresholds
    .filter(({ passed }) => !passed)
    .map(({ threshold, measured }) => `The threshold ${threshold} is not met: ${measured}.`);
  if (failed > 0 && !isLimited('errors')) {
    failures.push(`${formatCount(failed)} of ${formatCount(sent)} ${unit} failed (${percent(failed / sent)}).`);
  } else if (!hasResults(report, parts)) failures.push(`Nothing was measured, because no ${unit} succeeded in time.`);
  const isIncomplete = unsent > 0 && !isLimited('unsent');
  return {
    verdict: verdictWord(failures.length > 0, isIncomplete),
    problems: isIncomplete ? [...failures, unsentProblem(report)] : failures,
    notes: notesOf(report),
    thresholds,
  };
}

export function verdictWord(hasFailed: boolean, isIncomplete: boolean): Verdict['verdict'] {
  if (hasFailed) return 'failed';
  return isIncomplete ? 'incomplete' : 'passed';
}

export function unitOf({ kind }: Pick<LoadReport, 'kind'>): string {
  return kind === 'script' ? 'iterations' : 'calls';
}

function sentOf({ calls, failed, stopped }: CallFigures): number {
  return calls + failed + stopped;
}

/** An endless stream never succeeds, and a test that was interrupted early has not failed. */
function hasResults(report: LoadReport, { measurement, plan }: ReportParts): boolean {
  const all = [report, ...(report.methods ?? [])];
  const wasInterrupted = plan.calls === undefined && measurement.loadMs < plan.durationMs - 1;
  return all.some(({ calls, stream }) => calls > 0 || (stream?.received.messages ?? 0) > 0) || wasInterrupted;
}

function unsentProblem(report: LoadReport): string {
  const { unsent, concurrency } = report;
  const due = sentOf(report) + unsent;
  return `${formatCount(unsent)} of ${formatCount(due)} ${unitOf(report)} (${percent(unsent / due)}) were never sent, because ${formatCount(concurrency)} were in flight. The service or the load generator cannot sustain this rate, or --concurrency is too low. To fail such a test, add --threshold unsent=0.`;
}

function notesOf(report: LoadReport): string[] {
  const notes: string[] = [];
  if (report.unsent === 0 && report.throughput < STEADY_SHARE * steadyRateOf(report)) {
    notes.push(
      'The test did not reach a steady state. Either the service is overloaded, or the throughput is too low because the test is short for this latency: then add a --warmup as long as the slowest reply, and measure for longer.',
    );
  }
  for (const figures of report.methods ?? [report]) {
    const { method, stopped, stream } = figures;
    if (stream === undefined || stopped === 0) continue;
    const silent = stream.silent === 0 ? '' : `, ${formatCount(stream.silent)} of them before their first message`;
    const advice =
      figures.calls === 0 ? 'If they are not endless, raise --duration.' : 'To fail such streams, set --timeout.';
    notes.push(`The end of the test stopped ${formatCount(stopped)} streams of ${method}${silent}. ${advice}`);
  }
  return notes;
}

/** The throughput of a service that keeps up with an open loop, or that which Little's law gives for a closed one. */
function steadyRateOf(report: LoadReport): number {
  const { calls, ratePerSecond, concurrency, latencyMs } = report;
  if (ratePerSecond !== undefined) return (ratePerSecond * calls) / sentOf(report);
  // The time that callers have spent on other outcomes is not known.
  return calls < sentOf(report) ? 0 : (1_000 * Math.min(concurrency, calls)) / latencyMs.mean;
}

function check(threshold: Threshold, report: LoadReport, parts: ReportParts): ThresholdResult {
  const { text, method } = threshold;
  const figures = method === undefined ? report : report.methods?.find((each) => each.method === method);
  const result = figures && measure(threshold, figures, parts);
  if (result !== undefined) return { threshold: text, passed: isMet(threshold, result.value), ...result };
  const measured = figures === undefined ? `the script did not call ${method}` : 'nothing was measured';
  return { threshold: text, passed: false, value: null, measured };
}

function measure(threshold: Threshold, figures: CallFigures, parts: ReportParts) {
  const { metric } = threshold;
  const { failed, stream } = figures;
  switch (metric.type) {
    case 'latency': {
      const histogram = histogramOf(threshold.method, metric.of, parts);
      if (histogram === undefined || histogram.count === 0) return undefined;
      const value = metric.percentile === 'mean' ? histogram.meanMs : histogram.percentileMs(metric.percentile);
      return { value, measured: milliseconds(value) };
    }
    case 'errors':
      return countOf(failed, sentOf(figures), metric.isPercent);
    case 'unsent':
      return countOf(parts.measurement.unsent, sentOf(figures) + parts.measurement.unsent, metric.isPercent);
    case 'rate':
      return rateOf(figures.throughput);
    case 'messages':
      return stream && rateOf((stream.received.messages > 0 ? stream.received : stream.sent).messagesPerSecond);
  }
}

function histogramOf(method: string | undefined, of: string, parts: ReportParts): LatencyHistogram | undefined {
  const own = parts.methods.get(method ?? parts.method);
  if (of === 'call') return (method === undefined ? parts : own)?.record.successes;
  return of === 'first' ? own?.stream?.firstMessages : own?.stream?.gaps;
}

function countOf(count: number, total: number, isPercent: boolean) {
  const share = count / Math.max(total, 1);
  return isPercent ? { value: 100 * share, measured: percent(share) } : { value: count, measured: formatCount(count) };
}

function rateOf(value: number) {
  return { value, measured: `${formatRate(value)}/s` };
}

const STEADY_SHARE = 0.9;
