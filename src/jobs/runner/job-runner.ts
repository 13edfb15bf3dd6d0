import { LIMITS, messageOf, pause, RpcError, type Timer, waitAtMost } from '../../base/index.js';
import {
  type AttemptOrder,
  type AttemptReport,
  BATCH_BYTES,
  HOLD_MS,
  JobService,
  LEASE_MS_DEFAULT,
  type MethodOffer,
  type ReportReply,
  type TakeReply,
} from '../protocol/messages.js';
import { Attempt, type RunnerDependencies } from './attempt.js';

/**
 * Runs jobs on one worker. One loop takes attempts from the leader, and another reports them. An attempt is remembered
 * until its report is acknowledged, so it survives a change of the leader.
 */
export class JobRunner {
  private readonly deps: RunnerDependencies;
  /** By token. */
  private readonly attempts = new Map<string, Attempt>();
  /** The latest unacknowledged report of each attempt. */
  private readonly reports = new Map<string, AttemptReport>();
  private readonly ready = new Set<string>();
  /** Methods reported as ready. Their next job is not returned, or slow directors would let calls starve the jobs. */
  private readonly promised = new Set<string>();
  private readonly closing = new AbortController();
  /** Ends the current long poll. */
  private polling = new AbortController();
  private taking: Promise<void> | undefined;
  private isReporting = false;
  private batchBytes = BATCH_BYTES;
  private isDraining = false;
  private session = '';
  private hasOffered = false;
  private tooLarge: string | undefined;
  private sequence = 0;
  /** The time since the leader's last reply. It is counted in ticks, so that a blocked event loop does not use it up. */
  private silentMs = 0;
  private timer: Timer | undefined;

  constructor(deps: RunnerDependencies) {
    this.deps = deps;
  }

  wake(): void {
    this.taking ??= this.takeAll().finally(() => {
      this.taking = undefined;
      this.timer?.cancel();
    });
  }

  /** Tells the leader immediately whether the worker takes jobs. */
  onReadinessChange(): void {
    this.polling.abort();
    this.wake();
  }

  /** Takes no more jobs, lets the attempts finish, and aborts them in time to report that. */
  async drain(timeoutMs: number): Promise<void> {
    const { clock } = this.deps;
    const reserveMs = Math.min(timeoutMs / 4, REPORT_RESERVE_MS);
    this.isDraining = true;
    this.polling.abort();
    const abort = clock.setTimer(timeoutMs - reserveMs, () => this.stopAll(reserveMs / 2));
    // An idle worker only returns what may be on its way to it, which is not worth a long wait for the directors.
    await waitAtMost(clock, this.attempts.size > 0 ? timeoutMs : reserveMs, this.taking);
    abort.cancel();
  }

  close(): void {
    this.closing.abort();
    this.polling.abort();
    this.stopAll(0);
  }

  private get takesJobs(): boolean {
    return !this.isDraining && !this.deps.calls.isUnready;
  }

  private stopAll(graceMs: number): void {
    const reason = RpcError.of('DRAINING', `worker ${this.deps.id} shut down during the job`);
    for (const attempt of this.attempts.values()) attempt.stop(reason, graceMs);
  }

  private async takeAll(): Promise<void> {
    const { clock, logger } = this.deps;
    this.silentMs = 0;
    this.tick();
    while (!this.closing.signal.aborted) {
      const isLast = !this.takesJobs && this.attempts.size === 0;
      try {
        const reply = await this.take();
        const isDone = (isLast && !this.takesJobs) || reply?.sleep === true;
        if (reply !== undefined && this.attempts.size === 0 && isDone) return;
      } catch (thrown) {
        if (this.polling.signal.aborted) continue;
        const { reason, message } = RpcError.from(thrown);
        if (reason === 'MESSAGE_TOO_LARGE') this.tooLarge = message;
        logger.debug({ error: message }, 'no jobs can be taken');
        if (this.attempts.size === 0 && this.silentMs > GIVE_UP_MS) return;
        await pause(clock, RETRY_MS, this.closing.signal);
      }
    }
  }

  /** Returns nothing if the leader has only named a new session. */
  private async take(): Promise<TakeReply | undefined> {
    if (this.polling.signal.aborted) this.polling = new AbortController();
    const { signal } = this.polling;
    const client = await this.deps.client();
    const [running, ending]: [string[], string[]] = [[], []];
    for (const [token, { isEnding }] of this.attempts) (isEnding ? ending : running).push(token);
    const { session, tooLarge } = this;
    this.tooLarge = undefined;
    const offers = this.hasOffered ? undefined : this.offers();
    const request = {
      instance: this.deps.instance,
      session,
      sequence: ++this.sequence,
      running,
      ending,
      isDraining: !this.takesJobs,
      tooLarge,
      offers,
    };
    const [sentMs, silentBeforeMs] = [this.deps.clock.nowMs(), this.silentMs];
    // A retry needs a new sequence number.
    const reply = await client
      .service(JobService)
      .take(request, { signal, idempotent: false, timeoutMs: TAKE_TIMEOUT_MS });
    this.hasOffered = reply.session === session;
    this.session = reply.session;
    if (!this.hasOffered || this.closing.signal.aborted) return undefined;
    // The leader counts from when it sent the reply, which may have been delayed.
    this.silentMs = Math.max(0, this.silentMs - silentBeforeMs - HOLD_MS);
    for (const token of reply.stop) {
      const attempt = this.attempts.get(token);
      if (attempt?.isEnding === false)
        attempt.stop(RpcError.of('JOB_CANCELLED', 'the job was cancelled, or the attempt has lost its claim'));
    }
    // After a pause, their claims may have expired. The next request does not name them, which returns them.
    if (this.takesJobs && this.deps.clock.nowMs() - sentMs < TAKE_TIMEOUT_MS)
      for (const order of reply.start) void this.run(order);
    return reply;
  }

  private async run(order: AttemptOrder): Promise<void> {
    const attempt = new Attempt(this.deps, order, this.promised.delete(order.method));
    this.attempts.set(order.token, attempt);
    const report = await attempt.run((progress) => this.send(progress));
    this.send(report);
    if (report.type !== 'busy') return;
    this.ready.delete(order.method);
    await this.deps.calls.reserve(order.method);
    this.ready.add(order.method);
    this.promised.add(order.method);
    this.send();
  }

  private send(report?: AttemptReport): void {
    if (report !== undefined) this.reports.set(report.token, report);
    if (!this.isReporting) void this.reportAll();
  }

  private async reportAll(): Promise<void> {
    const { clock, logger } = this.deps;
    const { signal } = this.closing;
    this.isReporting = true;
    // The attempts that end in this event-loop iteration share the first report.
    await new Promise<void>((resolve) =>
      clock.defer === undefined ? clock.setTimer(0, resolve) : clock.defer(resolve),
    );
    while (!signal.aborted && this.reports.size + this.ready.size > 0) {
      try {
        await this.report();
      } catch (thrown) {
        logger.debug({ error: messageOf(thrown) }, 'jobs cannot be reported yet');
        await pause(clock, RETRY_MS, signal);
      }
    }
    this.isReporting = false;
  }

  private async report(): Promise<void> {
    const client = await this.deps.client();
    const reports: AttemptReport[] = [];
    let bytes = 0;
    for (const report of this.reports.values()) {
      bytes +=
        REPORT_BYTES +
        ('output' in report ? report.output.length : Number('error' in report) * LIMITS.jobDetailsBytesMax);
      if (bytes > this.batchBytes && reports.length > 0) break;
      reports.push(report);
    }
    const ready = [...this.ready];
    this.ready.clear();
    const { postponed } = await client
      .service(JobService)
      .report({ instance: this.deps.instance, reports, ready }, { signal: this.closing.signal })
      .catch((thrown: unknown) => this.replaceOversized(reports, RpcError.from(thrown)));
    for (const report of reports) {
      const latest = this.reports.get(report.token) as AttemptReport;
      this.reports.delete(report.token);
      if (latest !== report) this.reports.set(report.token, latest);
      else if (postponed.includes(report.token))
        this.deps.clock.setTimer(POSTPONED_MS, () => this.send(report), { unref: true });
      else if (report.type !== 'progress') this.attempts.delete(report.token);
    }
    if (reports.length > 0 && reports.every(({ type }) => type === 'progress'))
      await pause(this.deps.clock, PROGRESS_MS);
  }

  /** A result above the directors' `rpc.messageBytesMax` fails its job, instead of blocking all later reports. */
  private replaceOversized(reports: readonly AttemptReport[], error: RpcError): ReportReply {
    if (error.reason !== 'MESSAGE_TOO_LARGE') throw error;
    if (reports.length !== 1) {
      this.batchBytes /= 2;
      throw error;
    }
    const [{ token, type }] = reports as [AttemptReport];
    const { code, reason, message } = error;
    if (type !== 'progress')
      this.send({ token, type: 'failed', error: { code, reason, message, maybeExecuted: true }, retryable: false });
    return { postponed: [] };
  }

  /** Aborts the attempts whose claim the leader is about to give to another worker. */
  private tick(): void {
    for (const attempt of this.attempts.values()) {
      const { leaseMs = LEASE_MS_DEFAULT } = attempt.order.policy;
      if (this.silentMs < leaseMs || attempt.isEnding) continue;
      attempt.stop(
        RpcError.of('NO_LEADER', `worker ${this.deps.id} could not reach the leader for ${leaseMs} ms (leaseMs)`),
      );
    }
    this.silentMs += TICK_MS;
    this.timer = this.deps.clock.setTimer(TICK_MS, () => this.tick(), { unref: true });
  }

  private offers(): MethodOffer[] {
    return this.deps.calls.methods.map(({ name: method, definition }) => {
      const { batch, concurrency = batch === undefined ? SLOTS_DEFAULT : 1, concurrencyPerKey: perKey } = definition;
      return { method, slots: concurrency * (batch?.sizeMax ?? 1), perKey, idempotent: definition.idempotent === true };
    });
  }
}

/** The concurrent jobs of a method without `concurrency`. */
const SLOTS_DEFAULT = 100;
const TAKE_TIMEOUT_MS = 10_000;
const RETRY_MS = 200;
const TICK_MS = 500;
/** A worker without attempts then waits to be woken again. */
const GIVE_UP_MS = 30_000;
const REPORT_RESERVE_MS = 2_000;
const REPORT_BYTES = 100;
const POSTPONED_MS = 5_000;
const PROGRESS_MS = 20;
