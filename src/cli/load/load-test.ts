import type { ClusterClient } from '../../client/index.js';
import type { ReportPage } from '../../dashboard/index.js';
import type { SweepLoads } from '../input/flags.js';
import { ProgressLine } from '../output/progress-line.js';
import type { LoadFlags } from './load-flags.js';
import { measureLoad, type TestPlan } from './measure-load.js';
import { LoadProgress } from './progress.js';
import { isStopped, LoadRecord } from './record.js';
import { createReport, type ReportParts } from './report.js';
import { type Course, sweepPage, testPage } from './report-page.js';
import { formatReport, verdictText } from './report-text.js';
import { type LoadTarget, type RunCall, systemLoadClock } from './run-load.js';
import { runSweep } from './sweep.js';
import { formatSweep, problemsOf, type SweepReport } from './sweep-report.js';
import type { TestPeriod } from './test-period.js';
import { FIRST_INTERVAL_MS } from './timeline.js';
import { verdictOf } from './verdict.js';
import { WorkerLog } from './worker-log.js';
import type { Workload } from './workload.js';

export interface TestParts {
  /** The method, or the file of the script. */
  readonly name: string;
  readonly client: ClusterClient;
  readonly flags: LoadFlags;
  readonly period: TestPeriod;
  readonly workload: Workload;
}

export interface TestResult {
  /** What `--json` prints. */
  readonly report: object;
  readonly text: string;
  /** Why the test has not passed, for those who would only see the JSON. */
  readonly warning: string | undefined;
  /** Only with `--report`. */
  readonly page: ReportPage | undefined;
  readonly hasFailed: boolean;
}

/** Runs a workload, shows its progress, and follows the workers meanwhile. */
export class LoadTest {
  private readonly parts: TestParts;
  private readonly workers: WorkerLog;
  private readonly target: Omit<LoadTarget, 'onPhaseEnd'>;
  /** Calls end at their timeout, but an iteration of a script may never end. */
  private readonly graceMs: number | undefined;

  constructor(parts: TestParts) {
    const { client, flags, period, workload } = parts;
    this.parts = parts;
    this.workers = new WorkerLog(client.observedWorkers());
    const onEnd = (call: RunCall): void => this.addToTimeline(call);
    this.target = { call: workload.call, clock: systemLoadClock, signal: period.interrupted, onEnd };
    this.graceMs = workload.kind === 'script' ? flags.timeout : undefined;
  }

  async runConstant(): Promise<TestResult> {
    const { name, client, flags, period, workload } = this.parts;
    const { workers } = this;
    const { kind, methods = new Map<string, never>() } = workload;
    const plan = this.constantPlan();
    const progress = new LoadProgress(process.stderr, plan);
    const record = new LoadRecord({ ended: period.ended, onNewError: (error) => progress.showError(error) });
    const messages = (): number =>
      [...methods.values()].reduce((sum, { stream }) => sum + (stream?.total.received.messages ?? 0), 0);
    let before = client.stats();
    const onWarmupEnd = (): void => {
      this.updateWorkers();
      workers.resetCounts();
      before = client.stats();
      period.isMeasuring = true;
      period.timeline?.marks.push({ atMs: period.nowMs(), label: 'end of the warm-up' });
    };
    const timer = setInterval(() => progress.show(period.nowMs(), record, messages()), progress.intervalMs);
    const onLoadEnd = (): void => period.end();
    const measurement = await this.observe(() => measureLoad(plan, { ...this.target, record, onWarmupEnd, onLoadEnd }));
    clearInterval(timer);
    progress.end();
    const after = client.stats();
    const [retries, rescues] = [after.retries - before.retries, after.rescues - before.rescues];
    const hasPayload = kind !== 'script' && flags.input === undefined && flags.inputFile === undefined;
    const payloadBytes = hasPayload ? flags.payload : undefined;
    const parts: ReportParts = {
      method: name,
      kind,
      payloadBytes,
      plan,
      measurement,
      record,
      methods,
      retries,
      rescues,
      workers,
      wasInterrupted: period.interrupted.aborted,
      unhandled: workload.unhandled?.errorCounts() ?? [],
    };
    const figures = createReport(parts);
    const report = { ...figures, ...verdictOf(figures, parts, flags.threshold ?? []) };
    const course = this.course();
    return {
      report,
      text: formatReport(report),
      warning: report.verdict === 'passed' ? undefined : verdictText(report),
      page: course && testPage(report, parts, course),
      hasFailed: report.verdict === 'failed',
    };
  }

  async runSweep(loads: SweepLoads): Promise<TestResult> {
    const { name, flags, period, workload } = this.parts;
    const { concurrency = OPEN_CONCURRENCY, timeout: timeoutMs } = flags;
    const durationMs = flags.duration * 1_000;
    const plan = {
      loads,
      concurrency,
      durationMs,
      timeoutMs,
      warmupMs: millisecondsOf(flags.warmup),
      graceMs: this.graceMs,
    };
    const line = new ProgressLine();
    const onProgress = (text: string): void => line.show(text);
    const onStep = (label: string): unknown => period.timeline?.marks.push({ atMs: period.nowMs(), label });
    // An interrupted step is discarded, so its streams need not finish.
    period.interrupted.addEventListener('abort', () => period.end());
    const result = await this.observe(() => runSweep(plan, { ...this.target, onProgress, onStep })).finally(() =>
      line.end(),
    );
    const workers = { workers: Object.fromEntries(this.workers.counts()), workerEvents: this.workers.events };
    const unhandled = workload.unhandled?.errorCounts();
    const report: SweepReport = { method: name, timeoutMs, durationMs, ...result, unhandled, ...workers };
    const course = this.course();
    const hasFailed = problemsOf(report).length > 0;
    return {
      report,
      text: formatSweep(report),
      warning: undefined,
      page: course && sweepPage(report, course),
      hasFailed,
    };
  }

  private constantPlan(): TestPlan {
    const { concurrency, duration, rate, calls, warmup } = this.parts.flags;
    // More callers than calls would only load the warm-up.
    const callers = Math.min(concurrency ?? CLOSED_CONCURRENCY, calls ?? Number.POSITIVE_INFINITY);
    return {
      concurrency: rate === undefined ? callers : (concurrency ?? OPEN_CONCURRENCY),
      ratePerSecond: rate,
      durationMs: duration * 1_000,
      calls,
      warmupMs: millisecondsOf(warmup),
      graceMs: this.graceMs,
    };
  }

  private async observe<Result>(run: () => Promise<Result>): Promise<Result> {
    const timer = setInterval(() => this.updateWorkers(), FIRST_INTERVAL_MS / 2);
    this.parts.period.start();
    try {
      return await run();
    } finally {
      clearInterval(timer);
      this.updateWorkers();
    }
  }

  private updateWorkers(): void {
    const { client, period } = this.parts;
    const nowMs = period.nowMs();
    const attempts = this.workers.update(client.observedWorkers(), nowMs);
    period.timeline?.at(nowMs).addWorkers(attempts);
  }

  private addToTimeline({ startMs, endMs, outcome, error }: RunCall): void {
    const { period } = this.parts;
    const interval = period.timeline?.at(period.nowMs());
    if (interval === undefined || outcome === 'unsent') return;
    if (outcome === 'successful') interval.successes.add(endMs - startMs);
    else if (!isStopped(error, period.ended)) interval.failed += 1;
  }

  private course(): Course | undefined {
    const { period } = this.parts;
    return period.timeline && { timeline: period.timeline, elapsedMs: period.nowMs() };
  }
}

function millisecondsOf(seconds: number | undefined): number | undefined {
  return seconds === undefined ? undefined : seconds * 1_000;
}

const CLOSED_CONCURRENCY = 64;
const OPEN_CONCURRENCY = 4_096;
