import type { ReportPage } from '../../dashboard/index.js';
import type { SweepLoads } from '../input/flags.js';
import { ProgressLine } from '../output/progress-line.js';
import { measureLoad, type TestPlan } from './measure-load.js';
import { LoadProgress } from './progress.js';
import { isStopped, LoadRecord } from './record.js';
import { createReport, type ReportParts } from './report.js';
import { sweepPage, testPage } from './report-page.js';
import { formatReport } from './report-text.js';
import type { LoadTarget, RunCall } from './run-load.js';
import { runSweep } from './sweep.js';
import { formatSweep, type SweepReport, sweepVerdict } from './sweep-report.js';
import { FIRST_INTERVAL_MS } from './timeline.js';
import { type Verdict, verdictOf } from './verdict.js';
import { WorkerLog } from './worker-log.js';
import type { Workload, WorkloadParts } from './workload.js';

export interface TestParts extends WorkloadParts {
  /** The method, or the file of the script. */
  readonly name: string;
  readonly workload: Workload;
}

export interface TestResult {
  /** What `--json` prints. */
  readonly report: Verdict;
  readonly text: string;
  readonly page: () => ReportPage;
}

/** Runs a workload, shows its progress, and follows the workers meanwhile. */
export class LoadTest {
  private readonly parts: TestParts;
  private readonly workers: WorkerLog;
  private readonly plan: TestPlan;
  private readonly progress: LoadProgress;
  private readonly record: LoadRecord;
  private readonly target: Omit<LoadTarget, 'onPhaseEnd'>;

  constructor(parts: TestParts) {
    const { client, period, workload } = parts;
    this.parts = parts;
    this.workers = new WorkerLog(client.observedWorkers());
    this.plan = planOf(parts);
    this.progress = new LoadProgress(process.stderr, this.plan);
    this.record = new LoadRecord(period, (error) => this.progress.showError(error));
    const onEnd = (call: RunCall): void => this.addToTimeline(call);
    this.target = { call: workload.call, clock: period.clock, signal: period.interrupted, onEnd };
  }

  async runConstant(): Promise<TestResult> {
    const { name, client, flags, period, workload, inputs } = this.parts;
    const { workers, plan, progress, record } = this;
    const { kind, methods = new Map<string, never>() } = workload;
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
    const parts: ReportParts = {
      method: name,
      kind,
      payloadBytes: kind === 'script' || inputs !== undefined ? undefined : flags.payload,
      plan,
      measurement,
      record,
      methods,
      retries: after.retries - before.retries,
      rescues: after.rescues - before.rescues,
      workers,
      period,
      unhandled: workload.unhandled?.errorCounts() ?? [],
    };
    const report = verdictOf(createReport(parts), parts, flags.threshold ?? []);
    return { report, text: formatReport(report), page: () => testPage(report, parts) };
  }

  async runSweep(loads: SweepLoads): Promise<TestResult> {
    const { name, flags, period, workload } = this.parts;
    const { concurrency = OPEN_CONCURRENCY, timeout: timeoutMs } = flags;
    const { durationMs, warmupMs, graceMs } = this.plan;
    const plan = { loads, concurrency, durationMs, timeoutMs, warmupMs, graceMs };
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
    const verdict = sweepVerdict(result, unhandled ?? [], result.steps.length < loads.values.length);
    const report: SweepReport = { method: name, timeoutMs, durationMs, ...result, unhandled, ...workers, ...verdict };
    return { report, text: formatSweep(report), page: () => sweepPage(report, period) };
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
    if (error && isStopped(error, period.ended) && !this.record.hasHung(endMs - startMs)) return;
    interval.latencies.add(endMs - startMs);
    interval[outcome === 'successful' ? 'successes' : 'failed'] += 1;
  }
}

function planOf({ flags, workload }: TestParts): TestPlan {
  const { concurrency, duration, rate, calls, warmup, timeout } = flags;
  // More callers than calls would only load the warm-up.
  const callers = Math.min(concurrency ?? CLOSED_CONCURRENCY, calls ?? Number.POSITIVE_INFINITY);
  return {
    concurrency: rate === undefined ? callers : (concurrency ?? OPEN_CONCURRENCY),
    ratePerSecond: rate,
    durationMs: duration * 1_000,
    calls,
    warmupMs: warmup === undefined ? undefined : warmup * 1_000,
    // Calls end at their timeout, but an iteration of a script may never end.
    graceMs: workload.kind === 'script' ? timeout : undefined,
  };
}

const CLOSED_CONCURRENCY = 64;
const OPEN_CONCURRENCY = 4_096;
