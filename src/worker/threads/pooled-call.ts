import { AsyncResource } from 'node:async_hooks';
import { type Clock, isError, type Logger, messageOrCause, setLivenessTimer, type Timer } from '../../base/index.js';
import {
  type AnyMethod,
  asRejection,
  type BatchContext,
  type CallContext,
  type CallGroup,
  callOf,
  isExemptFromShedding,
  type JobCall,
  jobCallOf,
  type QueueTimer,
  queueTimerOf,
  ServerCall,
  type TimedCall,
  unreadyError,
  withPublicDetail,
} from '../../rpc/index.js';
import { CALL_ID, CallChannel } from './call-channel.js';
import { contextAccess, contextFacts } from './context-access.js';
import type { Death } from './death.js';
import type { PoolSettings } from './in-threads.js';
import type { CallMessage } from './messages.js';
import type { Runner, RunningCall } from './runner.js';
import { activeTrace } from './trace.js';

export interface CallPool {
  readonly settings: PoolSettings;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The option `rpc.loadShedding`. */
  readonly loadShedding?: boolean | undefined;
  /** For each method of the pool, a function that lends it a slot, until the result is called. */
  readonly methods: Map<string, () => (() => void) | undefined>;
  /** The calls whose handlers wait for a method of the pool. */
  readonly lenders: Set<PooledCall>;
  /** The running streams that workers have opened. Their handlers can make other calls while they keep them open. */
  readonly nestedStreams: Set<PooledCall>;
  submit(call: PooledCall): void;
  remove(call: PooledCall): void;
  dispatch(): void;
}

/** Lets one call use the runner of a handler that waits for `method`, and a call of that method its slot. */
interface Loan {
  readonly method: string;
  /** Unary calls share a loan and run in turn. Each stream has its own, because it can stay open while others are needed. */
  readonly isStream: boolean;
  readonly end: (() => void) | undefined;
  calls: number;
  guest?: PooledCall;
}

/** The worker's side of a call whose handler runs in a pool. */
export class PooledCall implements RunningCall, TimedCall {
  /** The handler's output, or its stream of outputs. */
  readonly output = Promise.withResolvers<unknown>();
  readonly streamEnded: PromiseWithResolvers<void> | undefined;
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  /** Set when the pool accepts the call. */
  group: CallGroup | undefined;
  /** When the call got a runner. */
  dequeuedMs: number | undefined;
  private readonly pool: CallPool;
  readonly method: string;
  private readonly definition: AnyMethod;
  private readonly input: unknown;
  readonly context: CallContext;
  private readonly jobs: readonly JobCall[];
  private readonly queueTimers: readonly QueueTimer[];
  private readonly trace = activeTrace();
  /** What the handler requests runs in the `AsyncLocalStorage` context of the interceptors. */
  private readonly scope = new AsyncResource('FlotillaPooledCall');
  private running: { readonly runner: Runner; readonly id: number; readonly channel: CallChannel } | undefined;
  private readonly ignoreCancel: () => void;
  private grace: Timer | undefined;
  /** Set if a first runner has crashed before the handler began: the error that sends the call to another worker. */
  private rejection: Error | undefined;
  private loans: Set<Loan> | undefined;
  /** The last call that {@link hostSibling} has accepted. */
  private sibling: PooledCall | undefined;

  /** @throws RpcError when the call is cancelled already */
  constructor(pool: CallPool, method: string, definition: AnyMethod, input: unknown, context: CallContext) {
    this.pool = pool;
    this.method = method;
    this.definition = definition;
    this.input = input;
    this.context = context;
    this.startedAtMs = pool.clock.nowMs();
    this.deadlineMs = context.deadline ?? Number.POSITIVE_INFINITY;
    this.ignoreCancel = ServerCall.onAbort(context, this.onCancel);
    this.jobs = this.calls().flatMap((call) => jobCallOf(call) ?? []);
    for (const job of this.jobs) {
      job.onParentChange = () => pool.dispatch();
      job.onQueued();
    }
    this.queueTimers = this.calls().flatMap((call) => queueTimerOf(call) ?? []);
    for (const timer of this.queueTimers) timer.enter("the worker's pool");
    this.streamEnded = definition.kind !== 'unary' && this.jobs.length === 0 ? Promise.withResolvers() : undefined;
    pool.submit(this);
  }

  get isExempt(): boolean {
    return isExemptFromShedding(this.definition, this.pool);
  }

  /** Whether it is a job that waits for its children. */
  get isParent(): boolean {
    return this.jobs.some(({ isParent }) => isParent);
  }

  get isChild(): boolean {
    return this.jobs.some(({ isChild }) => isChild);
  }

  begin(runner: Runner): void {
    const { context, method, trace } = this;
    const id = runner.add(this);
    for (const job of this.jobs) job.onStart();
    for (const timer of this.queueTimers) timer.start();
    const access = () => contextAccess(context, (target, isStream) => this.lend(target, isStream));
    const forwardsOutput = !this.needsOutputValues();
    const channel = new CallChannel(runner.runtime, id, { output: this.output, forwardsOutput, access });
    this.running = { runner, id, channel };
    if (this.definition.kind !== 'unary' && this.isFromWorker()) this.pool.nestedStreams.add(this);
    try {
      channel.send(this.input, (input) => [
        'call',
        id,
        method,
        input,
        trace,
        contextFacts(context),
        context.remainingMs(),
      ]);
    } catch (error) {
      this.fail(error);
    }
  }

  /**
   * Runs a call in this one's runner, if a loan is unused and the call may be the one that a handler waits for. That handler
   * can be on another worker and wait for another method: two workers can each hold the call that the other one needs.
   */
  host(call: PooledCall): boolean {
    const runner = this.running?.runner;
    const isFromWorker = call.isFromWorker();
    const loan = [...(this.loans ?? [])].find(
      ({ method, guest }) => (isFromWorker || method === call.method) && guest?.running === undefined,
    );
    if (runner?.state !== 'ready' || loan === undefined) return false;
    // A handler can keep a stream open while it waits for its next call.
    if (!isFromWorker || call.definition.kind === 'unary') loan.guest = call;
    call.begin(runner);
    return true;
  }

  /** Runs one unary call in this stream's runner, if the handler that keeps the stream open may be waiting for it. */
  hostSibling(call: PooledCall): boolean {
    const runner = this.running?.runner;
    if (runner?.state !== 'ready' || this.grace !== undefined || this.sibling?.running !== undefined) return false;
    if (call.definition.kind !== 'unary' || !call.isFromWorker(this.context.peer.id)) return false;
    this.sibling = call;
    call.begin(runner);
    return true;
  }

  /** Whether an interceptor, a job or a part of the method's definition reads the outputs in the main thread. */
  private needsOutputValues(): boolean {
    const { output, batch, resume } = this.definition;
    const isIntercepted = callOf(this.context)?.served?.isIntercepted ?? true;
    return isIntercepted || this.jobs.length > 0 || (output ?? batch ?? resume) !== undefined;
  }

  /** @param id the worker; by default any */
  private isFromWorker(id?: string): boolean {
    const peers = this.calls().map(({ peer }) => peer);
    return peers.some((peer) => peer.role === 'worker' && (id ?? peer.id) === peer.id);
  }

  private calls(): readonly CallContext[] {
    return this.definition.batch ? (this.context as CallContext & BatchContext).calls : [this.context];
  }

  get runner(): Runner | undefined {
    return this.running?.runner;
  }

  get isAwaited(): boolean {
    return this.grace === undefined && this.context.deadline !== undefined;
  }

  receive(message: CallMessage): void {
    const channel = this.running?.channel;
    if (message[0] === 'use') this.scope.runInAsyncScope(() => channel?.receive(message));
    else channel?.receive(message);
  }

  fail(error: unknown): void {
    this.output.reject(error);
    this.running?.channel.close(error);
  }

  onRunnerLost({ summary, cause }: Death, mayHaveBegun: boolean): void {
    const { signal } = this.context;
    const { kind } = this.pool.settings;
    if (signal.aborted) this.fail(signal.reason);
    else if (mayHaveBegun) {
      const hasWorkingCall = [...(this.runner?.calls.values() ?? [])].some(({ isParent }) => !isParent);
      for (const job of this.jobs) job.isBystander = job.isParent && hasWorkingCall;
      const error = new Error(`the ${kind} that ran ${this.method} has crashed: ${messageOrCause(cause)}`, { cause });
      // A job stores the frames of this error, and only those of the cause show the application's code.
      if (isError(cause)) error.stack = [String(error), ...(String(cause.stack).match(STACK_FRAMES) ?? [])].join('\n');
      this.fail(withPublicDetail(error, `its ${kind} ${summary}`));
    } else if (this.rejection !== undefined) this.fail(this.rejection);
    else {
      // The cause is code that an earlier handler has left running.
      this.rejection = asRejection(unreadyError(`a ${kind} has crashed before the handler began`));
      this.running = undefined;
      for (const timer of this.queueTimers) timer.reenter();
      this.pool.submit(this);
    }
  }

  /** Frees the runner. Call it when the handler has ended. */
  end(): void {
    const { running } = this;
    this.running = undefined;
    this.grace?.cancel();
    this.ignoreCancel();
    running?.channel.close();
    running?.runner.calls.delete(running.id);
    if (this.loans !== undefined) for (const loan of this.loans) this.endLoan(loan);
    this.pool.remove(this);
    this.streamEnded?.resolve();
  }

  /**
   * Offers the slot and the runner of this call to `target`, until the result is called. Otherwise, handlers that wait
   * for their own pool could occupy all of it.
   */
  private lend(target: string, isStream: boolean): (() => void) | undefined {
    const lendSlot = this.pool.methods.get(target);
    if (lendSlot === undefined || this.running === undefined) return undefined;
    this.loans ??= new Set();
    this.pool.lenders.add(this);
    const shared = [...this.loans].find((other) => other.method === target && !other.isStream);
    const loan = shared ?? { method: target, isStream, calls: 0, end: lendSlot() };
    loan.calls += 1;
    this.loans.add(loan);
    this.pool.dispatch();
    return () => {
      loan.calls -= 1;
      if (loan.calls === 0) this.endLoan(loan);
    };
  }

  private endLoan(loan: Loan): void {
    if (this.loans?.delete(loan)) loan.end?.();
    if (this.loans?.size === 0) this.pool.lenders.delete(this);
  }

  private readonly onCancel = (): void => {
    const { running, pool } = this;
    const { reason } = this.context.signal;
    if (running === undefined) {
      this.fail(reason);
      pool.remove(this);
      return;
    }
    running.channel.abort(CALL_ID, reason);
    this.grace = setLivenessTimer(pool.clock, pool.settings.graceMs, () => void this.onOverdue(running.runner));
  };

  /** Replaces the runner as soon as it can be interrupted, or else after a longer grace period. */
  private async onOverdue(runner: Runner): Promise<void> {
    const { clock, logger, settings } = this.pool;
    const addonGraceMs = Math.max(settings.graceMs * (ADDON_GRACE_FACTOR - 1), ADDON_GRACE_MIN_MS);
    const lastResort = setLivenessTimer(clock, addonGraceMs, () => {
      const { method } = this;
      logger.warn({ method }, 'a thread with a native addon cannot be interrupted safely: use inProcesses');
      this.replace(runner);
    });
    this.grace = lastResort;
    const isOverdue = (): boolean => this.runner?.state === 'ready' && this.grace === lastResort;
    while (isOverdue()) {
      if ((await runner.runtime.canInterrupt()) && isOverdue()) this.replace(runner);
    }
  }

  private replace(runner: Runner): void {
    const { pool, method } = this;
    const { graceMs, kind } = pool.settings;
    this.grace?.cancel();
    if ([...runner.calls.values()].some(({ isAwaited }) => isAwaited)) {
      this.grace = setLivenessTimer(pool.clock, RECHECK_MS, () => this.replace(runner));
      return;
    }
    const advice = 'check context.signal in the handler';
    pool.logger.warn({ method, graceMs }, `replacing a ${kind} that is still busy after its call has ended: ${advice}`);
    runner.stop({
      summary: 'was stopped, because another call ignored a cancellation',
      cause: new Error(`it was stopped, because ${method} ignored a cancellation`),
    });
  }
}

/** The replacement of a thread that keeps running doubles its memory and CPU use, so it is the last resort. */
const ADDON_GRACE_FACTOR = 15;
/** Leaves a thread time to answer whether it can be interrupted. */
const ADDON_GRACE_MIN_MS = 500;
const RECHECK_MS = 100;
const STACK_FRAMES = /^ {4}at .*$/gm;
