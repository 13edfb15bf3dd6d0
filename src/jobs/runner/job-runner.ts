import { pause, processHealth, RpcError, type Timer, waitAtMost } from '../../base/index.js';
import {
  type AttemptOrder,
  JobService,
  LEASE_MS_DEFAULT,
  type MethodOffer,
  type TakeReply,
} from '../protocol/messages.js';
import { Attempt, type RunnerDependencies } from './attempt.js';
import { LeaseClock, TICK_MS } from './lease-clock.js';
import { NEW_HISTORY, Reporter } from './reporter.js';

/**
 * Runs jobs on one worker. It takes attempts from the leader with a long poll. An attempt is remembered
 * until its report is acknowledged, so it survives a change of the leader.
 */
export class JobRunner {
  private readonly deps: RunnerDependencies;
  /** By token. */
  private readonly attempts = new Map<string, Attempt>();
  private readonly reporter: Reporter;
  private readonly warnedMethods = new Set<string>();
  /** Methods reported as ready. Their next job is not returned, or slow directors would let calls starve the jobs. */
  private readonly promised = new Set<string>();
  private readonly closing = new AbortController();
  /** Ends the current long poll. */
  private polling = new AbortController();
  private taking: Promise<void> | undefined;
  private isDraining = false;
  private session = '';
  private hasOffered = false;
  private tooLarge: string | undefined;
  private sequence = 0;
  /** See `TakeReply.parents`. */
  private parents = new Set<string>();
  private lease: LeaseClock;
  private timer: Timer | undefined;

  constructor(deps: RunnerDependencies) {
    this.deps = deps;
    this.reporter = new Reporter(deps, this.closing.signal, (token) => this.attempts.delete(token));
    this.lease = new LeaseClock(processHealth(deps.clock));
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

  /** Ends all attempts, because their claims belong to the former history. */
  onNewHistory(): void {
    for (const attempt of this.attempts.values()) attempt.stop(RpcError.of('JOB_CLAIM_LOST', NEW_HISTORY));
    this.reporter.onNewHistory(this.attempts);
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
    this.lease = new LeaseClock(processHealth(clock));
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
        if (this.attempts.size === 0 && this.lease.hasExpired(GIVE_UP_MS)) return;
        await pause(clock, RETRY_MS, this.closing.signal);
      }
    }
  }

  /** Returns nothing if the leader has only named a new session. */
  private async take(): Promise<TakeReply | undefined> {
    if (this.polling.signal.aborted) this.polling = new AbortController();
    const { signal } = this.polling;
    const client = await this.deps.client();
    const running: string[] = [];
    const ending = [...this.reporter.pending].filter((token) => !this.attempts.has(token));
    for (const [token, { isEnding }] of this.attempts) {
      if (isEnding) ending.push(token);
      else running.push(token);
    }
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
    const sentMs = this.lease.nowMs();
    // A retry needs a new sequence number.
    const reply = await client
      .service(JobService)
      .take(request, { signal, idempotent: false, timeoutMs: TAKE_TIMEOUT_MS });
    this.hasOffered = reply.session === session;
    this.session = reply.session;
    // The previous leader may not have stored the latest progress.
    if (!this.hasOffered) for (const attempt of this.attempts.values()) attempt.sendProgress(this.reporter);
    if (!this.hasOffered || this.closing.signal.aborted) return undefined;
    this.lease.onReply(sentMs);
    this.stopRevoked(reply);
    this.setParents(reply);
    // Suppose that the process is paused while the reply waits in its socket. The claims may have expired since, and the jobs
    // may be running elsewhere. The next request does not name the attempts, which returns them.
    if (!this.takesJobs || this.lease.nowMs() - sentMs >= TAKE_TIMEOUT_MS) return reply;
    for (const order of reply.start) void this.run(order);
    return reply;
  }

  private setParents({ parents }: TakeReply): void {
    this.parents = new Set(parents);
    for (const [token, attempt] of this.attempts) {
      attempt.setParent(this.parents.has(token));
      // It may be waiting for a parent's slot, while its claim keeps the leader from sending that parent's child.
      if (this.parents.size > 0) attempt.stopWaiting();
    }
  }

  private stopRevoked({ stop, lost = [] }: TakeReply): void {
    for (const token of stop) {
      const attempt = this.attempts.get(token);
      if (attempt?.isEnding === false) attempt.stop(revocationOf(lost.includes(token)));
    }
  }

  private async run(order: AttemptOrder): Promise<void> {
    const { reporter } = this;
    const { calls } = this.deps;
    const { method, token, policy } = order;
    if ((policy.attempts ?? 1) > 1 && !calls.isIdempotent(method)) this.warnOfAttempts(method);
    const waitsForSlot = this.promised.delete(method) && this.parents.size === 0;
    const attempt = new Attempt(this.deps, order, waitsForSlot);
    this.attempts.set(token, attempt);
    const running = attempt.run(reporter);
    // An earlier attempt may have left children.
    attempt.setParent(this.parents.has(token));
    const report = await running;
    reporter.send(report);
    if (report.type !== 'busy') return;
    reporter.setReady(method, false);
    await calls.reserve(method);
    this.promised.add(method);
    reporter.setReady(method, true);
  }

  private warnOfAttempts(method: string): void {
    if (this.warnedMethods.has(method)) return;
    this.warnedMethods.add(method);
    const message = 'the option attempts of a job is ignored, because only an idempotent method is retried';
    this.deps.logger.warn({ method }, message);
  }

  /** Aborts the attempts whose claim the leader is about to give to another worker. */
  private tick(): void {
    const { clock, id } = this.deps;
    this.lease.tick();
    for (const attempt of this.attempts.values()) {
      const { leaseMs = LEASE_MS_DEFAULT } = attempt.order.policy;
      if (attempt.isEnding || !this.lease.hasExpired(leaseMs)) continue;
      attempt.stop(RpcError.of('NO_LEADER', `worker ${id} could not reach the leader for ${leaseMs} ms (leaseMs)`));
    }
    // Not a `LivenessTimer`: waiting for input would let an attempt run on after its successor has started.
    this.timer = processHealth(clock).setTimer(TICK_MS, () => this.tick(), { unref: true });
  }

  private offers(): MethodOffer[] {
    return this.deps.calls.methods.map(({ name: method, definition }) => {
      const { batch, concurrency = batch === undefined ? SLOTS_DEFAULT : 1, concurrencyPerKey: perKey } = definition;
      return {
        method,
        slots: concurrency * (batch?.sizeMax ?? 1),
        batchSize: batch?.sizeMax,
        perKey,
        idempotent: definition.idempotent === true,
      };
    });
  }
}

/** The concurrent jobs of a method without `concurrency`. */
const SLOTS_DEFAULT = 100;
const TAKE_TIMEOUT_MS = 10_000;
const RETRY_MS = 200;
/** A worker without attempts then waits to be woken again. */
const GIVE_UP_MS = 30_000;
const REPORT_RESERVE_MS = 2_000;

function revocationOf(isLost: boolean): RpcError {
  if (isLost) return RpcError.of('JOB_CLAIM_LOST', 'the attempt has lost its claim');
  return RpcError.of('JOB_CANCELLED', 'the job was cancelled');
}
