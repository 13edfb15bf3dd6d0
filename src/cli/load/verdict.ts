import { formatCount } from '../output/format.js';
import { formatRate, milliseconds, percent, roundRate, seconds } from './figures.js';
import type { ErrorCount, LatencyHistogram } from './record.js';
import type { CallFigures, LoadReport, ReportParts } from './report.js';
import { HICCUP_MS } from './run-load.js';
import { OPERATORS, type Threshold } from './thresholds.js';

/** Whether a test has passed. `--json` prints it with the report. */
export interface Verdict {
  /** `incomplete`: nothing has failed, but calls were not sent or did not finish. Only `passed` exits with 0. */
  readonly verdict: 'passed' | 'incomplete' | 'failed';
  /** Why the test has not passed. */
  readonly problems: readonly string[];
  /** What a reader must know to interpret the figures. */
  readonly notes: readonly string[];
}

/** The result of a test with a constant load. */
export interface JudgedReport extends LoadReport, Verdict {
  readonly thresholds: readonly ThresholdResult[];
}

export interface ThresholdResult {
  readonly threshold: string;
  readonly passed: boolean;
  /** In the unit of the limit; `null` if too little was measured, which fails the threshold. */
  readonly value: number | null;
  /** The value with its unit. */
  readonly measured: string;
}

/** A threshold on errors or unsent calls replaces the default, which allows none. With thresholds, an incomplete test fails. */
export function verdictOf(report: LoadReport, parts: ReportParts, limits: readonly Threshold[]): JudgedReport {
  const thresholds = limits.map((threshold) => check(threshold, report, parts));
  const isLimited = (type: string): boolean => limits.some(({ method, metric }) => !method && metric.type === type);
  const { failed, unsent } = report;
  const [unit, sent] = [unitOf(report), sentOf(report)];
  const missed = thresholds.filter(({ passed }) => !passed);
  const failures = [
    ...missed.map(({ threshold, measured }) => `The threshold ${threshold} is not met: ${measured}.`),
    ...parts.unhandled.map(unhandledProblem),
  ];
  if (failed > 0 && !isLimited('errors')) {
    failures.push(`${formatCount(failed)} of ${formatCount(sent)} ${unit} failed (${percent(failed / sent)}).`);
  } else if (!hasResults(report) && !parts.period.interrupted.aborted) {
    failures.push(`No ${unit} succeeded in time.`);
  }
  const omissions = cutsOf(report, parts, limits);
  if (unsent > 0 && !isLimited('unsent')) omissions.unshift(unsentProblem(report));
  const verdict = limits.length > 0 ? judge([...failures, ...omissions], []) : judge(failures, omissions);
  return { ...report, ...verdict, notes: notesOf(report, parts), thresholds };
}

export function judge(failures: readonly string[], omissions: readonly string[]): Omit<Verdict, 'notes'> {
  const problems = [...failures, ...omissions];
  if (failures.length > 0) return { verdict: 'failed', problems };
  return { verdict: omissions.length > 0 ? 'incomplete' : 'passed', problems };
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
function cutsOf(report: LoadReport, parts: ReportParts, limits: readonly Threshold[]): string[] {
  const { plan, methods, period } = parts;
  if (period.interrupted.aborted) return [`The test was interrupted after ${seconds(report.durationMs)}.`];
  const cuts: string[] = [];
  // A feed has stalled if it has been silent for half of the test, or only briefly if it may have lost its worker.
  const hasLostWorker = report.workerEvents.some(({ event }) => event === 'left' || event === 'stopped responding');
  const silenceMsMax = hasLostWorker ? HICCUP_MS : period.hangMs;
  const gapLimits = limits.filter(({ metric }) => 'of' in metric && metric.of === 'gap' && metric.percentile === 100);
  for (const [name, { record, stream }] of methods) {
    const mayPause = gapLimits.some(({ method = parts.method }) => method === name);
    // In an iteration that is meant to end, a call that has hung has already failed the iteration.
    if (parts.record.mayBeEndless && record.stoppedAfterMs > period.hangMs) {
      cuts.push(`${formatCount(record.stopped)} calls of ${name} did not finish in ${seconds(record.stoppedAfterMs)}.`);
    } else if (stream?.isEndless && !mayPause && stream.openWaitMs > silenceMsMax) {
      cuts.push(
        `A stream of ${name} had sent nothing for ${seconds(stream.openWaitMs)} at the end. If it is a feed that may pause, set a threshold on gap.max.`,
      );
    }
  }
  const started = sentOf(report) + report.unsent;
  if (started < (plan.calls ?? 0)) {
    cuts.push(`--duration ended the test after ${formatCount(started)} ${unitOf(report)}, before --calls did.`);
  }
  return cuts;
}

function unsentProblem(report: LoadReport): string {
  const { unsent, concurrency } = report;
  const due = sentOf(report) + unsent;
  return `${formatCount(unsent)} of ${formatCount(due)} ${unitOf(report)} (${percent(unsent / due)}) were never sent, because ${formatCount(concurrency)} were in flight. The service or the load generator cannot sustain this rate, or --concurrency is too low. A threshold such as 'unsent<1%' allows some.`;
}

function notesOf(report: LoadReport, { plan, methods }: ReportParts): string[] {
  const notes: string[] = [];
  const isOneBatch = report.ratePerSecond === undefined && (plan.calls ?? Number.POSITIVE_INFINITY) <= plan.concurrency;
  if (report.unsent === 0 && !isOneBatch && report.callsPerSecond < STEADY_SHARE * steadyRateOf(report)) {
    notes.push(
      'The test did not reach a steady state. Either the service is overloaded, or the throughput is too low because the test is short for this latency: then add a --warmup as long as the slowest reply, and measure for longer.',
    );
  }
  for (const { method, calls, stopped, stream } of report.methods ?? [report]) {
    if (stream === undefined || stopped === 0 || calls > 0) continue;
    const silent = stream.silent ? `, ${formatCount(stream.silent)} of them before their first message` : '';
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
  const { text, method, operator, limit } = threshold;
  const figures = method === undefined ? report : report.methods?.find((each) => each.method === method);
  const rows = report.methods?.map((each) => each.method).join(', ') || 'none';
  const result =
    figures === undefined
      ? `the report has no such row (it has: ${rows})`
      : (measure(threshold, figures, parts) ?? `nothing was measured${report.warmupMs ? ' after the warm-up' : ''}`);
  if (typeof result === 'string') return { threshold: text, passed: false, value: null, measured: result };
  const { value, measured, round = (exact) => exact } = result;
  return { threshold: text, passed: OPERATORS[operator](round(value), round(limit)), value, measured };
}

interface Figure {
  readonly value: number;
  readonly measured: string;
  /** Rounds to the precision of the figure, so that the figure can equal its limit. */
  readonly round?: (exact: number) => number;
}

/** Returns a string if the figure is unknown for that reason, and `undefined` if it has no sample. */
function measure({ method, metric }: Threshold, figures: CallFigures, parts: ReportParts): Figure | string | undefined {
  const { failed, stream } = figures;
  const unsent = method === undefined ? parts.measurement.unsent : 0;
  switch (metric.type) {
    case 'latency': {
      const own = parts.methods.get(method ?? parts.method);
      if (metric.of === 'gap') return latencyOf(own?.stream?.gaps, metric.percentile);
      if (metric.of === 'first') return latencyOf(own?.stream?.firstMessages, metric.percentile, unsent);
      if (figures.calls === 0) return failed > 0 ? `none succeeded, and ${formatCount(failed)} failed` : undefined;
      if (method === undefined) return latencyOf(parts.record.latencies, metric.percentile, unsent);
      // An iteration that was abandoned leaves its call in flight, such as the wait for a job.
      return latencyOf(own?.record.latencies, metric.percentile, parts.record.failed > 0 ? own?.inFlight : 0);
    }
    case 'errors':
      return countOf(failed, sentOf(figures), metric.isPercent);
    case 'unsent':
      return countOf(unsent, sentOf(figures) + unsent, metric.isPercent);
    case 'rate':
      return rateOf(figures.callsPerSecond);
    case 'messages':
      return stream && rateOf((stream.received.messages > 0 ? stream.received : stream.sent).messagesPerSecond);
  }
}

/** Calls that timed out or are `missing` from the histogram are slower than any limit. The mean takes a timeout as the time waited. */
function latencyOf(histogram: LatencyHistogram | undefined, percentile: number | 'mean', missing = 0) {
  if (!histogram?.count) return undefined;
  const due = histogram.count + missing;
  const unanswered = missing + (percentile === 'mean' ? 0 : histogram.timedOut);
  if ((100 * (due - unanswered)) / due < (percentile === 'mean' ? 100 : percentile)) {
    return `${formatCount(unanswered)} of ${formatCount(due)} got no reply`;
  }
  const value = percentile === 'mean' ? histogram.meanMs : histogram.percentileMs(percentile * (due / histogram.count));
  return { value, measured: milliseconds(value), round: (exact: number) => histogram.round(exact) };
}

function countOf(count: number, total: number, isPercent: boolean): Figure | undefined {
  if (total === 0) return undefined;
  if (!isPercent) return { value: count, measured: formatCount(count) };
  // Multiplying the share instead would make 7 of 100 calls 7.000000000000001 %.
  return { value: (100 * count) / total, measured: percent(count / total) };
}

function rateOf(value: number): Figure {
  return { value, measured: `${formatRate(value)}/s`, round: roundRate };
}

const STEADY_SHARE = 0.9;
