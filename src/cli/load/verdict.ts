import { formatCount } from '../output/format.js';
import { formatRate, milliseconds, percent, seconds } from './figures.js';
import type { ErrorCount, LatencyHistogram } from './record.js';
import type { CallFigures, LoadReport, MethodFigures, ReportParts } from './report.js';
import { graceMsFor } from './stream-record.js';
import { isMet, type Threshold } from './thresholds.js';

/** Whether a test has passed. `--json` prints it with the report. */
export interface Verdict {
  /** `incomplete`: nothing has failed, but calls were not sent or did not finish. Only `failed` sets the exit code. */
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

/** A threshold on errors or unsent calls replaces the default, which allows none. With thresholds, an incomplete test fails. */
export function verdictOf(report: LoadReport, parts: ReportParts, limits: readonly Threshold[]): Verdict {
  const thresholds = limits.map((threshold) => check(threshold, report, parts));
  const isLimited = (type: string): boolean => limits.some(({ method, metric }) => !method && metric.type === type);
  const { failed, unsent } = report;
  const [unit, sent] = [unitOf(report), sentOf(report)];
  const failures = [
    ...thresholds
      .filter(({ passed }) => !passed)
      .map((each) => `The threshold ${each.threshold} is not met: ${each.measured}.`),
    ...parts.unhandled.map(unhandledProblem),
  ];
  if (failed > 0 && !isLimited('errors')) {
    failures.push(`${formatCount(failed)} of ${formatCount(sent)} ${unit} failed (${percent(failed / sent)}).`);
  } else if (!hasResults(report) && !parts.wasInterrupted) {
    failures.push(`Nothing was measured, because no ${unit} succeeded in time.`);
  }
  const omissions = [...(unsent > 0 && !isLimited('unsent') ? [unsentProblem(report)] : []), ...cutsOf(report, parts)];
  const isIncomplete = omissions.length > 0;
  return {
    verdict: verdictWord(failures.length > 0 || (isIncomplete && limits.length > 0), isIncomplete),
    problems: [...failures, ...omissions],
    notes: notesOf(report, parts),
    thresholds,
  };
}

export function verdictWord(hasFailed: boolean, isIncomplete: boolean): Verdict['verdict'] {
  if (hasFailed) return 'failed';
  return isIncomplete ? 'incomplete' : 'passed';
}

export function unhandledProblem({ count, message }: ErrorCount): string {
  return `The script left ${formatCount(count)} errors unhandled; is an await missing? The first: ${message}`;
}

export function unitOf({ kind }: Pick<LoadReport, 'kind'>): string {
  return kind === 'script' ? 'iterations' : 'calls';
}

function sentOf({ calls, failed, stopped }: CallFigures): number {
  return calls + failed + stopped;
}

/** An endless stream never succeeds. */
function hasResults(report: LoadReport): boolean {
  const all = [report, ...(report.methods ?? [])];
  return all.some(({ calls, stream }) => calls > 0 || (stream?.received.messages ?? 0) > 0);
}

/** The ways in which the test has ended before all its calls had. */
function cutsOf(report: LoadReport, { plan, record, methods, wasInterrupted }: ReportParts): string[] {
  if (wasInterrupted) return [`The test was interrupted after ${seconds(report.durationMs)}.`];
  const cuts: string[] = [];
  // Without such an event, a feed that is silent may have nothing to send.
  const hasLostWorker = report.workerEvents.some(({ event }) => event === 'left' || event === 'stopped responding');
  for (const [method, { stream }] of methods) {
    if (stream?.overdue) {
      cuts.push(
        `${formatCount(stream.overdue)} streams of ${method} did not finish in time, although others did, and are missing from the latencies. --timeout sets how long a stream may take.`,
      );
    } else if (stream?.stalled && hasLostWorker) {
      cuts.push(`A worker was lost, and ${formatCount(stream.stalled)} streams of ${method} were stalled at the end.`);
    }
  }
  const hasOutlier = report.calls > 0 && record.stoppedAfterMs > graceMsFor(report.latencyMs.max);
  if (hasOutlier && !methodsOf(report).some(({ stream, stopped }) => stream !== undefined && stopped > 0)) {
    cuts.push(
      `An iteration was stopped after ${seconds(record.stoppedAfterMs)}, much later than any other ended, and is missing from the latencies. Pass the signal only to work that has no end.`,
    );
  }
  const started = sentOf(report) + report.unsent;
  if (started < (plan.calls ?? 0)) {
    cuts.push(`--duration ended the test after ${formatCount(started)} ${unitOf(report)}, before --calls did.`);
  }
  return cuts;
}

function methodsOf(report: LoadReport): readonly MethodFigures[] {
  return report.methods ?? [report];
}

function isEndless({ stream, stopped, calls }: CallFigures): boolean {
  return stream !== undefined && stopped > 0 && calls === 0;
}

function unsentProblem(report: LoadReport): string {
  const { unsent, concurrency } = report;
  const due = sentOf(report) + unsent;
  return `${formatCount(unsent)} of ${formatCount(due)} ${unitOf(report)} (${percent(unsent / due)}) were never sent, because ${formatCount(concurrency)} were in flight. The service or the load generator cannot sustain this rate, or --concurrency is too low.`;
}

function notesOf(report: LoadReport, { plan, methods }: ReportParts): string[] {
  const notes: string[] = [];
  const isOneBatch = report.ratePerSecond === undefined && (plan.calls ?? Number.POSITIVE_INFINITY) <= plan.concurrency;
  if (report.unsent === 0 && !isOneBatch && report.callsPerSecond < STEADY_SHARE * steadyRateOf(report)) {
    notes.push(
      'The test did not reach a steady state. Either the service is overloaded, or the throughput is too low because the test is short for this latency: then add a --warmup as long as the slowest reply, and measure for longer.',
    );
  }
  for (const { method, stopped, stream } of methodsOf(report).filter(isEndless)) {
    const silent = stream?.silent ? `, ${formatCount(stream.silent)} of them before their first message` : '';
    notes.push(
      `The end of the test stopped ${formatCount(stopped)} streams of ${method}${silent}. If they are not endless, raise --duration.`,
    );
  }
  for (const [method, { inFlight }] of report.stopped + report.failed === 0 ? methods : []) {
    if (inFlight > 0)
      notes.push(`${formatCount(inFlight)} calls of ${method} outlasted the test. Is an await missing?`);
  }
  return notes;
}

/** The throughput of a service that keeps up with an open loop, or that which Little's law gives for a closed one. */
function steadyRateOf(report: LoadReport): number {
  const { calls, ratePerSecond, concurrency, latencyMs } = report;
  if (ratePerSecond !== undefined) return (ratePerSecond * calls) / sentOf(report);
  // The time that callers have spent on other outcomes is not known.
  return calls < sentOf(report) ? 0 : (1_000 * concurrency) / latencyMs.mean;
}

function check(threshold: Threshold, report: LoadReport, parts: ReportParts): ThresholdResult {
  const { text, method } = threshold;
  const figures = method === undefined ? report : report.methods?.find((each) => each.method === method);
  const result = figures && measure(threshold, figures, parts);
  if (result !== undefined) return { threshold: text, passed: isMet(threshold, result.value), ...result };
  const rows = report.methods?.map((each) => each.method).join(', ') || 'none';
  const when = report.warmupMs ? ' after the warm-up' : '';
  const measured =
    figures === undefined ? `the report has no such row (it has: ${rows})` : `nothing was measured${when}`;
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
      return rateOf(figures.callsPerSecond);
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
  if (total === 0) return undefined;
  const share = count / total;
  return isPercent ? { value: 100 * share, measured: percent(share) } : { value: count, measured: formatCount(count) };
}

function rateOf(value: number) {
  return { value, measured: `${formatRate(value)}/s` };
}

const STEADY_SHARE = 0.9;
