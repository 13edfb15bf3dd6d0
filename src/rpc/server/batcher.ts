import {
  isError,
  LatencyHistogram,
  linkSignals,
  type NodeId,
  type NodeRole,
  RpcError,
  type Timer,
  typeOf,
} from '../../base/index.js';
import { expiredError } from '../overload/errors.js';
import type { AnyMethod, BatchContext, BatchSettings, CallContext, UntypedHandler } from '../service.js';
import { RootContext } from './async-context.js';
import { type ContextHost, createContext, jobCallOf, queueTimerOf, revocationOf } from './call-context.js';
import { asRejection } from './handler-error.js';
import type { JobCall } from './job-call.js';
import { MethodCapacity, type SlotPool } from './method-slots.js';

/**
 * Collects the calls of a batched method, and runs its handler once per batch. A batch takes one slot of the pool from its
 * first reservation on, and is granted up to `sizeMax` calls. So while all slots are busy, the next batch grows in the
 * clients' queues, where any worker can take it.
 */
export class Batcher extends MethodCapacity {
  /** The number of calls in each batch, stored as that many microseconds. */
  readonly sizes = new LatencyHistogram();
  private readonly settings: BatchSettings;
  private readonly handler: UntypedHandler;
  private readonly host: BatchHost;
  /** A batch belongs to none of its calls, and so not to the trace or the `AsyncLocalStorage` of the one that triggers it. */
  private readonly rootContext = new RootContext();
  /** The calls that have passed their schema and the interceptors, the oldest first. */
  private readonly ready = new Set<Member>();
  /** Calls and reservations that are in no running batch. Too low while a batch is being answered. */
  private pending = 0;
  /** The number of batches in each phase. Those that are being answered are still running. */
  private forming = 0;
  private running = 0;
  private answering = 0;
  private formingSinceMs = 0;
  private lastDurationMs = 0;
  private isScheduled = false;
  private timer: Timer | undefined;

  constructor(pool: SlotPool, { batch, concurrencyPerKey }: AnyMethod, handler: UntypedHandler, host: BatchHost) {
    super(pool, concurrencyPerKey);
    this.settings = batch as BatchSettings;
    this.handler = handler;
    this.host = host;
  }

  override isFreeFor(role: NodeRole): boolean {
    return this.answering === 0 && this.pending < this.pendingMax(role);
  }

  /** Callers that do not queue could otherwise never form a batch while one runs. */
  override get canBuffer(): boolean {
    return this.pending < this.pendingMax('client') + this.settings.sizeMax;
  }

  override lend(by: 1 | -1): void {
    super.lend(by);
    this.schedule();
  }

  override countParent(by: 1 | -1, key: string): void {
    super.countParent(by, key);
    this.lend(by);
  }

  /** The handler of a single call. */
  readonly add: UntypedHandler = (input, context) => {
    const { signal } = context;
    signal.throwIfAborted();
    const arrivedMs = this.host.clock.nowMs();
    const queueTimer = queueTimerOf(context);
    queueTimer?.enter('a batch');
    const remainingMs = context.remainingMs() ?? Number.POSITIVE_INFINITY;
    const latestMs = arrivedMs + Math.min(remainingMs, queueTimer?.leftMs ?? remainingMs) / 2;
    const job = jobCallOf(context);
    if (job !== undefined) job.sharesOutcome = true;
    job?.onQueued();
    const member: Member = {
      input,
      context,
      job,
      arrivedMs,
      latestMs,
      result: Promise.withResolvers(),
      onAbort: undefined,
    };
    signal.addEventListener('abort', () => {
      if (this.ready.delete(member)) member.result.reject(signal.reason);
      else this.rootContext.run(() => member.onAbort?.());
    });
    this.ready.add(member);
    this.schedule();
    return member.result.promise;
  };

  /** Fails the calls that are in no running batch. */
  rejectWaiting(error: RpcError): void {
    for (const { result } of this.ready) result.reject(error);
    this.ready.clear();
  }

  protected override occupy(by: number): void {
    this.pending += by;
    if (this.answering > 0) return;
    const needed = Math.ceil(Math.max(this.pending, this.ready.size) / this.settings.sizeMax);
    if (needed < this.forming) this.addForming(needed - this.forming);
    else if (by === 1 && needed > this.forming && super.isFreeFor('worker')) this.addForming(1);
    if (this.ready.size > 0 || this.timer !== undefined) this.schedule();
  }

  private pendingMax(role: NodeRole): number {
    return (this.forming + Math.max(0, this.limitFor(role) - this.pool.taken)) * this.settings.sizeMax;
  }

  private addForming(count: number): void {
    if (this.forming === 0) this.formingSinceMs = this.host.clock.nowMs();
    this.forming += count;
    this.pool.forming += count;
    this.pool.taken += count;
  }

  /** Calls that arrive in one event-loop iteration share a batch. */
  private schedule(): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.defer(() => {
      this.isScheduled = false;
      this.startIfDue();
    });
  }

  private defer(run: () => void): void {
    const { clock } = this.host;
    if (clock.defer === undefined) clock.setTimer(0, run);
    else clock.defer(run);
  }

  private startIfDue(): void {
    const { clock } = this.host;
    this.timer?.cancel();
    this.timer = undefined;
    this.rejectExpiredAndRevoked();
    if (this.ready.size === 0 || this.running >= this.limitFor('worker')) return;
    // Calls that have missed their batch cannot move to another worker, so they take a slot even if other methods hold all.
    if (this.forming === 0) this.addForming(1);
    const members = this.nextMembers();
    const isComplete = members.length === this.settings.sizeMax || members[0]?.job?.batchSizeMax !== undefined;
    const leftMs = isComplete ? 0 : this.dueMs(members) - clock.nowMs();
    if (leftMs > 0) this.timer = clock.setTimer(leftMs, () => this.schedule());
    else void this.rootContext.run(() => this.run(members));
  }

  private nextMembers(): Member[] {
    const ready = [...this.ready];
    const { sizeMax } = this.settings;
    const limit = ready[0]?.job?.batchSizeMax;
    return ready.filter(({ job }) => job?.batchSizeMax === limit).slice(0, Math.min(sizeMax, limit ?? sizeMax));
  }

  /** A handler that computes delays the timers of deadlines. */
  private rejectExpiredAndRevoked(): void {
    const nowMs = this.host.clock.nowMs();
    for (const member of this.ready) {
      const hasExpired = (member.context.deadline ?? Number.POSITIVE_INFINITY) <= nowMs;
      const error = hasExpired ? asRejection(expiredError()) : revocationOf(member.context);
      if (error === undefined) continue;
      this.ready.delete(member);
      member.result.reject(error);
    }
  }

  /** When a batch that is not full starts. It waits briefly for calls that have a reservation and are on their way. */
  private dueMs(members: readonly Member[]): number {
    const { arrivedMs } = members[0] as Member;
    let dueMs = arrivedMs + this.settings.waitMs;
    if (this.pending > members.length) {
      const transitMs = Math.max(TRANSIT_MS_MIN, this.lastDurationMs / 4);
      dueMs = Math.max(dueMs, Math.max(arrivedMs, this.formingSinceMs) + transitMs);
    }
    return Math.min(dueMs, ...members.map(({ latestMs }) => latestMs));
  }

  private async run(members: readonly Member[]): Promise<void> {
    const { clock } = this.host;
    const startedMs = clock.nowMs();
    for (const member of members) this.ready.delete(member);
    this.addForming(-1);
    this.pool.taken += 1;
    this.running += 1;
    this.pending -= members.length;
    this.sizes.record((members.length + 0.5) / 1_000);
    if (this.ready.size > 0) this.schedule();
    try {
      const inputs = members.map(({ input }) => input);
      const context = batchContext(members, this.host);
      const abandoned = watchJobs(members, context.signal);
      // If the handler throws synchronously, nothing else observes it.
      abandoned?.catch(() => undefined);
      const outputs = this.handler(inputs, context);
      stopQueueTimers(members);
      answer(members, await (abandoned === undefined ? outputs : Promise.race([outputs, abandoned])));
    } catch (error) {
      if (revocations.has(error as object)) this.requeue(members);
      else for (const { result } of members) result.reject(error);
    }
    this.lastDurationMs = clock.nowMs() - startedMs;
    this.answering += 1;
    // By then the calls have finished, so the next batch is granted as a whole.
    this.defer(() => {
      this.answering -= 1;
      this.running -= 1;
      this.pool.taken -= 1;
      this.pending += members.length;
      this.occupy(0);
      this.host.onFree();
    });
  }

  /** Puts the calls of a batch that has not started back before the others. */
  private requeue(members: readonly Member[]): void {
    const all = [...members, ...this.ready];
    this.ready.clear();
    for (const member of all) {
      const { signal } = member.context;
      if (signal.aborted) member.result.reject(signal.reason);
      else this.ready.add(member);
    }
  }
}

export interface BatchHost extends ContextHost {
  /** Called when a batch has released its slot. */
  readonly onFree: () => void;
}

/** A call in a batch. */
interface Member {
  readonly input: unknown;
  readonly context: CallContext;
  readonly job: JobCall | undefined;
  readonly arrivedMs: number;
  /** A call spends at most half of its remaining time waiting for others. */
  readonly latestMs: number;
  readonly result: PromiseWithResolvers<unknown>;
  onAbort: (() => void) | undefined;
}

/**
 * Tells the jobs of a batch that it starts. If there are any, returns a promise that rejects when one of them is abandoned
 * and no other call waits for the batch, so that a hung handler does not keep its slot.
 */
function watchJobs(members: readonly Member[], signal: AbortSignal): Promise<never> | undefined {
  const jobs = members.flatMap(({ job }) => job ?? []);
  if (jobs.length === 0) return undefined;
  return new Promise((_resolve, reject) => {
    const giveUp = (): void => reject(signal.reason);
    for (const job of jobs) {
      job.sharesOutcome = members.length > 1;
      job.onStart();
      job.batchSize = members.length;
      job.onAbandon = () => (signal.aborted ? giveUp() : signal.addEventListener('abort', giveUp));
    }
  });
}

/** Call it after the handler was called. That of a pool has only moved the calls to its own queue. */
function stopQueueTimers(members: readonly Member[]): void {
  for (const { context } of members) {
    const queueTimer = queueTimerOf(context);
    if (queueTimer?.isWaitingFor('a batch')) queueTimer.start();
  }
}

/** @throws RpcError `OUTPUT_INVALID` */
function answer(members: readonly Member[], outputs: unknown): void {
  if (!Array.isArray(outputs) || outputs.length !== members.length) {
    const actual = Array.isArray(outputs) ? `an array of length ${outputs.length}` : typeOf(outputs);
    const expected = `an array of length ${members.length}, with one result per input`;
    throw RpcError.of(
      'OUTPUT_INVALID',
      `the handler of ${members[0]?.context.method} must return ${expected}, not ${actual}`,
    );
  }
  for (const [at, { result, job, context }] of members.entries()) {
    // A timeout is the fault of the whole batch, even if that has results afterwards.
    if (job !== undefined && !context.signal.aborted) job.sharesOutcome = false;
    const output: unknown = outputs[at];
    if (isError(output)) result.reject(output);
    else result.resolve(output);
  }
}

/** It is also a whole `CallContext`, so that nested calls and the pool's threads treat a batch like one call. */
function batchContext(members: readonly Member[], host: BatchHost): BatchContext & CallContext {
  const calls = members.map(({ context }) => context);
  const controller = new AbortController();
  let left = members.length;
  for (const member of members) {
    member.onAbort = () => {
      if (--left === 0) controller.abort(member.context.signal.reason);
    };
  }
  const lastMs = Math.max(...calls.map((call) => call.deadline ?? Number.POSITIVE_INFINITY));
  const { method, remote } = calls[0] as CallContext;
  let drainSignal: AbortSignal | undefined;
  const context = createContext({
    host,
    method,
    peer: NO_PEER,
    remote,
    deadline: Number.isFinite(lastMs) ? lastMs : undefined,
    signal: controller.signal,
    headers: {},
    values: new Map(),
    unsentBytes: 0,
    earlyData: calls.some(({ earlyData }) => earlyData),
    heartbeat: () => false,
    setHeader: perCallOnly,
    get drainSignal() {
      drainSignal ??= linkSignals(...calls.map((call) => call.drainSignal)).signal;
      return drainSignal;
    },
    revocation() {
      const error = calls.map(revocationOf).find((each) => each !== undefined);
      if (error !== undefined) revocations.add(error);
      return error;
    },
  });
  return Object.assign(context, { calls });
}

/** The types hide these parts of a batch's context, but a JavaScript handler could take one caller for all. */
function perCallOnly(): never {
  throw new TypeError('a batch has several callers: use peer and setHeader of context.calls[i]');
}

const NO_PEER: CallContext['peer'] = {
  id: '' as NodeId,
  role: 'client',
  organizations: [],
  notAfterMs: 0,
  fingerprint: '',
  may: perCallOnly,
  demand: perCallOnly,
};
/** The errors of batches that were rejected before their handler, because of one call. The others can form a new batch. */
const revocations = new WeakSet<object>();
const TRANSIT_MS_MIN = 10;
