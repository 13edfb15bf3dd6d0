import type { ReportTable } from '../../dashboard/index.js';
import { formatCount, formatPairs } from '../output/format.js';
import { formatRate, milliseconds } from './figures.js';
import type { ErrorCount } from './record.js';
import type { LoadReport } from './report.js';
import { clusterTables, type Pair, tableOf, tableText, verdictText } from './report-text.js';
import { outcomeOf } from './run-load.js';
import { isBaseline, type SweepResult, type SweepStep } from './sweep.js';
import { judge, unhandledProblem, type Verdict } from './verdict.js';

/** The result of `--sweep`. `--json` prints it as it is. */
export interface SweepReport extends SweepResult, Verdict, Pick<LoadReport, 'method' | 'workers' | 'workerEvents'> {
  readonly timeoutMs: number;
  /** Of each step's measurement. */
  readonly durationMs: number;
  /** Errors of a script that belong to no iteration. */
  readonly unhandled?: readonly ErrorCount[] | undefined;
}

/** The report as readable text. */
export function formatSweep(report: SweepReport): string {
  const { steps } = report;
  if (steps.length === 0) return verdictText(report);
  const blocks = [formatPairs(sweepSummary(report)), tableText(stepsTable(steps)), chartText(report)];
  return [...blocks, ...clusterTables(report).map(tableText), verdictText(report)].join('\n\n');
}

export function sweepSummary({ method, timeoutMs, capacity }: SweepReport): Pair[] {
  const pairs: Pair[] = [['method', `${method}, timeout ${formatCount(timeoutMs)} ms`]];
  if (capacity !== undefined) pairs.push(['capacity', `${formatRate(capacity)} calls/s`]);
  return pairs;
}

/** Shed and timed-out calls are expected after the first step. */
export function sweepVerdict(result: SweepResult, unhandled: readonly ErrorCount[], wasInterrupted: boolean): Verdict {
  const { steps, errors } = result;
  const problems = unhandled.map(unhandledProblem);
  const [first] = steps;
  if (first !== undefined && !isBaseline(first)) {
    problems.push('Not all calls of the first step succeeded, so recovery was not measured: start with a lower load.');
  }
  const collapsed = steps.find(({ recoveryMs }) => recoveryMs === null);
  if (collapsed !== undefined) {
    problems.push(`The service did not recover from ${loadText(collapsed)} in time, which may affect any later step.`);
  }
  if (errors.some((error) => outcomeOf(error) === 'failed')) {
    problems.push('Calls failed with errors other than OVERLOADED and timeouts.');
  }
  const omissions = wasInterrupted ? [`The sweep was stopped before step ${steps.length + 1} ended.`] : [];
  if (steps.some(({ perSecond }) => perSecond.unsent > 0)) {
    omissions.push('Unsent calls did not reach the service: raise --concurrency, or run several load generators.');
  }
  return { ...judge(problems, omissions), notes: [] };
}

export function stepsTable(steps: readonly SweepStep[]): ReportTable {
  const column = (title: string, value: (step: SweepStep) => string) => ({ title, value, align: 'right' as const });
  const rate = (title: string, key: keyof SweepStep['perSecond']) =>
    column(title, (step) => formatRate(step.perSecond[key]));
  const rateIfAny = (title: string, key: 'failed' | 'unsent') =>
    steps.some((step) => step.perSecond[key] > 0) ? [rate(title, key)] : [];
  const latency = (title: string, key: 'p50' | 'p99') =>
    column(title, ({ latencyMs }) => (latencyMs === undefined ? '-' : milliseconds(latencyMs[key])));
  return tableOf(
    'Steps',
    [
      ...(steps[0]?.timesCapacity === undefined ? [] : [column('LOAD', loadText)]),
      rate('OFFERED/S', 'offered'),
      rate('SUCCESSFUL/S', 'successful'),
      rate('SHED/S', 'shed'),
      rate('TIMED OUT/S', 'timedOut'),
      ...rateIfAny('FAILED/S', 'failed'),
      ...rateIfAny('UNSENT/S', 'unsent'),
      latency('P50', 'p50'),
      latency('P99', 'p99'),
      column('RECOVERY', recoveryText),
    ],
    steps,
  );
}

function chartText({ capacity, steps }: SweepReport): string {
  const highest = Math.max(capacity ?? 0, ...steps.map(({ perSecond }) => perSecond.successful));
  const labelWidth = Math.max(...steps.map((step) => loadText(step).length));
  const lines = steps.map((step) => {
    const { successful } = step.perSecond;
    const bar = '#'.repeat(highest === 0 ? 0 : Math.round((BAR * successful) / highest)).padEnd(BAR, '.');
    const share = capacity === undefined ? '' : ` (${Math.round((100 * successful) / capacity)} % of capacity)`;
    return `${loadText(step).padStart(labelWidth)}  ${bar}  ${formatRate(successful)}/s${share}`;
  });
  return ['successful calls by offered load', ...lines].join('\n');
}

function loadText({ timesCapacity, perSecond }: SweepStep): string {
  return timesCapacity === undefined ? `${formatRate(perSecond.offered)}/s` : `${timesCapacity}x`;
}

function recoveryText({ recoveryMs }: SweepStep): string {
  if (recoveryMs === undefined) return '-';
  return recoveryMs === null ? 'not recovered' : `${(recoveryMs / 1_000).toFixed(2)} s`;
}

const BAR = 40;
