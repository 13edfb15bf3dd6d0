import { formatCount, formatPairs, formatTable } from '../output/format.js';
import { ProgressLine, type ProgressOutput } from '../output/progress-line.js';
import type { ErrorCount, Latencies, LoadRecord, WorkerCalls } from './record.js';
import type { LoadOutcome, LoadPlan } from './run-load.js';

/** The result of a load test. `--json` prints it as it is. */
export interface LoadReport {
  readonly method: string;
  readonly payloadBytes: number | undefined;
  readonly concurrency: number;
  readonly ratePerSecond: number | undefined;
  readonly durationMs: number;
  /** Calls that succeeded. */
  readonly calls: number;
  readonly failed: number;
  /** Calls that were due with `--rate` but never sent, because too many were in flight. */
  readonly unsent: number;
  /** Attempts that followed a failed one. */
  readonly retries: number;
  /** How often a call was also sent to another worker, because those already handling it had stopped responding. */
  readonly rescues: number;
  /** Successful calls per second. */
  readonly throughput: number;
  readonly latencyMs: Latencies;
  /** Number of attempts by worker id. */
  readonly workers: Readonly<Record<string, number>>;
  readonly errors: readonly ErrorCount[];
}

export interface ReportParts {
  readonly method: string;
  readonly payloadBytes: number | undefined;
  readonly plan: LoadPlan;
  readonly outcome: LoadOutcome;
  readonly record: LoadRecord;
  readonly retries: number;
  readonly rescues: number;
  readonly workers: WorkerCalls;
}

export function createReport(parts: ReportParts): LoadReport {
  const { method, payloadBytes, plan, outcome, record, retries, rescues, workers } = parts;
  const { calls, failed } = record;
  return {
    method,
    payloadBytes,
    concurrency: plan.concurrency,
    ratePerSecond: plan.ratePerSecond,
    durationMs: Math.round(outcome.elapsedMs),
    calls,
    failed,
    unsent: outcome.unsent,
    retries,
    rescues,
    throughput: Math.round((calls / Math.max(outcome.elapsedMs, 1)) * 1_000),
    latencyMs: record.latencies(),
    workers: Object.fromEntries(workers.counts()),
    errors: record.errorCounts(),
  };
}

/** The report as readable text. */
export function formatReport(report: LoadReport): string {
  const { calls, failed, unsent, retries, rescues, latencyMs, errors } = report;
  const unsentText = unsent === 0 ? '' : `, ${formatCount(unsent)} due but not sent`;
  const rescuesText = rescues === 0 ? '' : `, ${formatCount(rescues)} also sent to another worker`;
  const blocks = [
    formatPairs([
      ['method', methodText(report)],
      [
        'calls',
        `${formatCount(calls)} answered, ${formatCount(failed)} failed${unsentText}, ${formatCount(retries)} retries${rescuesText}`,
      ],
      ['throughput', `${formatCount(report.throughput)}/s over ${(report.durationMs / 1_000).toFixed(1)} s`],
      ['p50', milliseconds(latencyMs.p50)],
      ['p90', milliseconds(latencyMs.p90)],
      ['p99', milliseconds(latencyMs.p99)],
      ['p99.9', milliseconds(latencyMs.p999)],
      ['max', milliseconds(latencyMs.max)],
    ]),
    workersText(report),
  ];
  if (errors.length > 0) blocks.push(errorsText(errors));
  return blocks.join('\n\n');
}

function methodText({ method, payloadBytes, concurrency, ratePerSecond }: LoadReport): string {
  const payload = payloadBytes === undefined ? '' : `, ${formatCount(payloadBytes)} bytes`;
  const load =
    ratePerSecond === undefined ? `${formatCount(concurrency)} callers` : `${formatCount(ratePerSecond)} calls/s due`;
  return `${method}${payload}, ${load}`;
}

function workersText({ workers }: LoadReport): string {
  const total = Object.values(workers).reduce((sum, calls) => sum + calls, 0);
  return formatTable(
    [
      { title: 'WORKER', value: ([id]) => id },
      { title: 'CALLS', value: ([, calls]) => formatCount(calls), align: 'right' },
      { title: 'SHARE', value: ([, calls]) => `${((100 * calls) / Math.max(total, 1)).toFixed(1)} %`, align: 'right' },
    ],
    Object.entries(workers),
  );
}

export function errorsText(errors: readonly ErrorCount[]): string {
  return formatTable(
    [
      { title: 'ERROR', value: ({ code, reason }) => `${code} (${reason})` },
      { title: 'COUNT', value: (error) => formatCount(error.count), align: 'right' },
      { title: 'FIRST MESSAGE', value: ({ message }) => message },
    ],
    errors,
  );
}

/** Shows the progress of a load test: a bar that is redrawn on a terminal, or one line per second elsewhere. */
export class LoadProgress {
  private readonly output: ProgressOutput;
  private readonly record: LoadRecord;
  private readonly durationMs: number;
  private readonly line: ProgressLine;
  private lastMs = 0;
  private lastCalls = 0;

  constructor(output: ProgressOutput, record: LoadRecord, durationMs: number) {
    this.output = output;
    this.line = new ProgressLine(output);
    this.record = record;
    this.durationMs = durationMs;
  }

  /** How often to call {@link show}, in milliseconds. */
  get intervalMs(): number {
    return this.output.isTTY === true ? 250 : 1_000;
  }

  show(elapsedMs: number): void {
    const { record, output } = this;
    const calls = record.calls + record.failed;
    const seconds = Math.max(elapsedMs - this.lastMs, 1) / 1_000;
    const rate = formatCount(Math.round((calls - this.lastCalls) / seconds));
    this.lastMs = elapsedMs;
    this.lastCalls = calls;
    const failed = record.failed === 0 ? '' : `  ${formatCount(record.failed)} failed`;
    const figures = `${rate}/s  p50 ${milliseconds(record.percentileMs(50))}  p99 ${milliseconds(record.percentileMs(99))}${failed}`;
    const time = `${(elapsedMs / 1_000).toFixed(0)}/${(this.durationMs / 1_000).toFixed(0)} s`;
    if (output.isTTY !== true) {
      output.write(`${time}  ${figures}\n`);
      return;
    }
    const share = Math.min(elapsedMs / this.durationMs, 1);
    this.line.show(`[${'#'.repeat(Math.round(share * BAR)).padEnd(BAR, '.')}] ${time}  ${figures}`);
  }

  /** Removes the bar from the terminal. */
  end(): void {
    this.line.end();
  }
}

/** Formats a latency with three significant digits: `0.438 ms`, `12.1 ms`. */
export function milliseconds(latencyMs: number): string {
  return `${Number(latencyMs.toPrecision(3))} ms`;
}

const BAR = 24;
