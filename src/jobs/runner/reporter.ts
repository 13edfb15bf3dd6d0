import { LIMITS, linkSignals, messageOf, pause, REASONS, RpcError, type RpcReason } from '../../base/index.js';
import { type AttemptReport, BATCH_BYTES, clip, JobService, type ReportReply } from '../protocol/messages.js';
import type { Attempt, AttemptListener, RunnerDependencies } from './attempt.js';

/** Sends the reports of a worker's attempts to the leader in batches, and repeats each one until it is acknowledged. */
export class Reporter implements AttemptListener {
  private readonly deps: RunnerDependencies;
  private readonly closed: AbortSignal;
  private readonly onAcknowledged: (token: string) => void;
  /** The latest unacknowledged report of each attempt, by token. */
  private readonly reports = new Map<string, AttemptReport>();
  private readonly ready = new Set<string>();
  /** The tokens of the attempts that were unacknowledged when the worker left a history. */
  private readonly orphans = new Set<string>();
  /** Ends the request that was made for the present history. */
  private history = new AbortController();
  private isReporting = false;
  private sequence = 0;
  private batchBytes = BATCH_BYTES;

  /** @param onAcknowledged called when the leader has stored the final report of an attempt */
  constructor(deps: RunnerDependencies, closed: AbortSignal, onAcknowledged: (token: string) => void) {
    this.deps = deps;
    this.closed = closed;
    this.onAcknowledged = onAcknowledged;
  }

  /** The tokens of the reports that wait for an acknowledgement. */
  get pending(): Iterable<string> {
    return this.reports.keys();
  }

  /**
   * From now on, these attempts are reported as aborted, whatever their outcome: the new history may have their claims, but it
   * lacks what their handlers have written. Every later history gets that report too. Suppose that a restore is abandoned, and
   * the former directors return. They would take an attempt that the worker has forgotten for undelivered, and start it again.
   */
  onNewHistory(attempts: ReadonlyMap<string, Pick<Attempt, 'hasEnded'>>): void {
    this.history.abort();
    this.history = new AbortController();
    for (const token of attempts.keys()) this.orphans.add(token);
    for (const token of this.orphans) if (attempts.get(token)?.hasEnded !== false) this.send(orphanReport(token));
  }

  send(report: AttemptReport): void {
    this.reports.set(report.token, this.orphans.has(report.token) ? orphanReport(report.token) : report);
    if (!this.isReporting) void this.reportAll();
  }

  /** Says whether a method that was `busy` has a slot again. */
  setReady(method: string, isReady: boolean): void {
    if (isReady) this.ready.add(method);
    else this.ready.delete(method);
    if (!this.isReporting) void this.reportAll();
  }

  private async reportAll(): Promise<void> {
    const { clock, logger } = this.deps;
    this.isReporting = true;
    // The attempts that end in this event-loop iteration share the first report.
    await new Promise<void>((resolve) =>
      clock.defer === undefined ? clock.setTimer(0, resolve) : clock.defer(resolve),
    );
    while (!this.closed.aborted && this.reports.size + this.ready.size > 0) {
      try {
        await this.report();
      } catch (thrown) {
        logger.debug({ error: messageOf(thrown) }, 'jobs cannot be reported yet');
        await pause(clock, RETRY_MS, this.closed);
      }
    }
    this.isReporting = false;
  }

  private async report(): Promise<void> {
    const { clock, instance } = this.deps;
    const client = await this.deps.client();
    const reports = firstBatch(this.reports.values(), this.batchBytes);
    const ready = [...this.ready];
    this.ready.clear();
    const { signal, unlink } = linkSignals(this.closed, this.history.signal);
    const { postponed } = await client
      .service(JobService)
      .report({ instance, sequence: ++this.sequence, reports, ready }, { signal, timeoutMs: REPORT_TIMEOUT_MS })
      .finally(unlink)
      .catch((thrown: unknown) => this.replaceRejected(reports, RpcError.from(thrown)));
    for (const report of reports) {
      const latest = this.reports.get(report.token) as AttemptReport;
      this.reports.delete(report.token);
      // A newer report moves to the back, so that one stream's progress cannot starve other attempts.
      if (latest !== report) this.reports.set(report.token, latest);
      else if (postponed.includes(report.token)) clock.setTimer(POSTPONED_MS, () => this.send(report), { unref: true });
      else if (report.type !== 'progress') this.onAcknowledged(report.token);
    }
    if (reports.length > 0 && reports.every(({ type }) => type === 'progress')) await pause(clock, PROGRESS_MS);
  }

  /**
   * A report that can never be delivered, such as a result above the directors' `rpc.messageBytesMax`, fails its own job
   * instead of blocking all later reports. Batches are halved until it is alone.
   */
  private replaceRejected(reports: readonly AttemptReport[], error: RpcError): ReportReply {
    const [report] = reports;
    if (report === undefined || !UNDELIVERABLE.includes(error.reason)) throw error;
    if (reports.length > 1) {
      this.batchBytes /= 2;
      throw error;
    }
    this.batchBytes = BATCH_BYTES;
    if (report.progress !== undefined) this.send({ ...report, progress: undefined });
    else if (report.type !== 'progress') {
      const reason: RpcReason = error.reason === 'MESSAGE_TOO_LARGE' ? error.reason : 'OUTPUT_INVALID';
      const { code } = REASONS[reason];
      const failure = { code, reason, message: clip(error.message, LIMITS.jobErrorCharsMax), maybeExecuted: true };
      this.send({ token: report.token, type: 'failed', error: failure, retryable: false, isRejected: false });
    }
    return { postponed: [] };
  }
}

function orphanReport(token: string): AttemptReport {
  return { token, type: 'aborted', why: NEW_HISTORY };
}

/** As many as fit, but at least one. */
function firstBatch(reports: Iterable<AttemptReport>, bytesMax: number): AttemptReport[] {
  const batch: AttemptReport[] = [];
  let bytes = 0;
  for (const report of reports) {
    bytes += estimatedBytes(report);
    if (bytes > bytesMax && batch.length > 0) break;
    batch.push(report);
  }
  return batch;
}

function estimatedBytes(report: AttemptReport): number {
  const bytes = REPORT_BYTES + (report.progress?.length ?? 0);
  if ('error' in report) return bytes + LIMITS.jobDetailsBytesMax;
  return 'output' in report ? bytes + report.output.length : bytes;
}

export const NEW_HISTORY = 'the cluster was restored or replaced during the attempt';
const UNDELIVERABLE: readonly RpcReason[] = ['MESSAGE_TOO_LARGE', 'INPUT_INVALID', 'MESSAGE_UNDECODABLE'];
/** A large result may take long. The client moves the call if its director is silent or has no leader. */
const REPORT_TIMEOUT_MS = 600_000;
const RETRY_MS = 200;
const REPORT_BYTES = 100;
const POSTPONED_MS = 5_000;
const PROGRESS_MS = 20;
