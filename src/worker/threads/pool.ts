import { basename } from 'node:path';
import {
  type Clock,
  errorFields,
  FlotillaError,
  formatDuration,
  type Logger,
  messageOrCause,
  setLivenessTimer,
  type Timer,
  waitAtMost,
} from '../../base/index.js';
import { asRejection, CallGroups, expiredError, revocationOf, shedError, unreadyError } from '../../rpc/index.js';
import type { UnreadyCauses } from '../readiness/causes.js';
import { usableCores } from './cpu-limit.js';
import type { Death } from './death.js';
import type { PoolSettings } from './in-threads.js';
import type { Implemented } from './messages.js';
import { outputWritten } from './output.js';
import type { CallPool, PooledCall } from './pooled-call.js';
import type { Reaper } from './reaper.js';
import { Runner, type RunnerHost } from './runner.js';
import { outputTimeoutMs } from './shutdown.js';

export interface PoolRuntime {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly reaper: Reaper;
  readonly causes: UnreadyCauses;
  /** The option `rpc.loadShedding`. */
  readonly loadShedding?: boolean | undefined;
}

/**
 * Keeps a fixed number of runners with one module alive, and assigns calls to them. Calls wait for a runner that is being
 * replaced. If none is left and a replacement fails or is overdue, the pool is broken, and acts as `whenBroken` says.
 */
export class Pool implements RunnerHost, CallPool {
  readonly settings: PoolSettings;
  readonly size: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly reaper: Reaper;
  readonly loadShedding: boolean | undefined;
  readonly methods: CallPool['methods'] = new Map();
  readonly lenders = new Set<PooledCall>();
  readonly nestedStreams = new Set<PooledCall>();
  private readonly causes: UnreadyCauses;
  private readonly runners = new Set<Runner>();
  /** Runners that are lost, but have not exited. */
  private readonly exiting = new Set<Runner>();
  private readonly waiting = new Set<PooledCall>();
  private readonly groups = new CallGroups();
  private state: 'starting' | 'serving' | 'closed' = 'starting';
  private retry: Timer | undefined;
  /** Why the last replacement has failed, until one succeeds. */
  private failure: string | undefined;
  /** How many replacements in a row have exited right after loading, before any handler began. */
  private earlyExits = 0;
  /** How long a replacement may take to load the module. */
  private loadMsMax = Number.POSITIVE_INFINITY;

  constructor(settings: PoolSettings, { clock, logger, reaper, causes, loadShedding }: PoolRuntime) {
    this.settings = settings;
    this.size = settings.threads ?? usableCores();
    this.clock = clock;
    this.logger = logger;
    this.reaper = reaper;
    this.causes = causes;
    this.loadShedding = loadShedding;
    causes.onChange(() => this.rejectWaitingIfUnready());
  }

  /** Resolves when every runner has loaded the module. @throws FlotillaError `SERVICE_INVALID` */
  async start(): Promise<Implemented> {
    const startedMs = this.clock.nowMs();
    const [first] = await Promise.all(Array.from({ length: this.size }, () => this.addRunner()));
    this.loadMsMax = Math.max(LOAD_MS_MIN, LOAD_FACTOR * (this.clock.nowMs() - startedMs));
    if (this.state === 'starting') this.state = 'serving';
    this.refill();
    return await (first as Runner).loaded.promise;
  }

  /** What the pool is waiting for at its start. */
  loading(): string | undefined {
    if (this.state !== 'starting') return undefined;
    const { module, kind } = this.settings;
    const ready = [...this.runners].filter(({ state }) => state === 'ready').length;
    return `loading ${basename(module)}: ${ready} of ${this.size} ${kind === 'process' ? 'processes' : 'threads'} ready`;
  }

  /** Set while no runner is left, and none may be started. */
  stuck(): string | undefined {
    if (this.runners.size > 0 || this.exiting.size < 2 * this.size) return undefined;
    return `all threads of ${basename(this.settings.module)} are stuck in cancelled calls: use inProcesses`;
  }

  submit(call: PooledCall): void {
    const { reason } = this.causes;
    const stuck = this.stuck();
    if (this.state === 'closed') call.fail(new Error(CLOSED));
    else if (reason !== undefined) call.fail(asRejection(unreadyError(reason)));
    else if (stuck !== undefined) call.fail(new Error(stuck));
    else this.startOrQueue(call);
  }

  private startOrQueue(call: PooledCall): void {
    const { method, context, startedAtMs } = call;
    const group = this.groups.of(method, context.peer.fingerprint, context.fairnessKey ?? '');
    call.group = group;
    if (this.assign(call)) {
      call.dequeuedMs = startedAtMs;
      group.onSpareCapacity(startedAtMs);
      this.groups.onIdle(startedAtMs);
    } else {
      this.waiting.add(call);
      group.enter(call);
    }
  }

  remove(call: PooledCall): void {
    if (call.dequeuedMs !== undefined) call.group?.onEnd(call, call.dequeuedMs, this.clock.nowMs());
    this.dequeue(call);
    this.nestedStreams.delete(call);
    this.dispatch();
  }

  dispatch(): void {
    for (const call of this.waiting) {
      const nowMs = this.clock.nowMs();
      const error = call.deadlineMs <= nowMs ? expiredError() : revocationOf(call.context);
      if (error !== undefined || call.group?.sheds(call, nowMs)) {
        this.dequeue(call);
        call.fail(asRejection(error ?? shedError("the worker's pool is", call.method)));
      } else if (this.assign(call)) {
        call.group?.onStart(call, nowMs);
        this.dequeue(call);
        call.dequeuedMs = nowMs;
      } else if (!this.canLendRunner()) return;
    }
  }

  onUnready(runner: Runner, reason: string | undefined, names: string | undefined): void {
    this.causes.set(runner, reason, names);
  }

  onLost(runner: Runner, crash: Death | undefined): void {
    const { module, kind } = this.settings;
    this.runners.delete(runner);
    this.exiting.add(runner);
    if (this.state !== 'closed') {
      this.reportFailure();
      this.causes.set(runner, undefined);
    }
    if (crash !== undefined) {
      this.logger.error(
        { module, ...errorFields(crash.cause), detail: `it ${crash.summary}` },
        `an idle ${kind} has crashed`,
      );
    }
    void runner.exited.promise.then(() => {
      this.exiting.delete(runner);
      if (crash === undefined) this.refill();
    });
    // The replacement normally starts after the exit, so that the two do not hold memory, or a GPU, concurrently.
    this.clock.setTimer(RETRY_MS, () => this.refill(), { unref: true });
  }

  /** Resolves when all runners have exited, except those that are stuck in native code. */
  async close(): Promise<void> {
    this.state = 'closed';
    this.retry?.cancel();
    this.failWaiting(new Error(CLOSED));
    const death = { summary: `was stopped, because ${CLOSED}`, cause: new Error(CLOSED) };
    await Promise.all([...this.runners].map((runner) => runner.close(death)));
    await this.waitForStopped();
    // The output of threads passes through this process, which may exit next.
    if (this.settings.kind === 'thread') await waitAtMost(this.clock, outputTimeoutMs(this.settings), outputWritten());
  }

  private async waitForStopped(): Promise<void> {
    const { module, kind } = this.settings;
    const overdue = Promise.withResolvers<void>();
    // Unlike `waitAtMost`, this timer keeps the process alive, which a stopped thread may not do.
    const timer = this.clock.setTimer(STOPPED_TIMEOUT_MS[kind], () => overdue.resolve());
    await Promise.race([overdue.promise, Promise.all([...this.exiting].map(({ exited }) => exited.promise))]);
    timer.cancel();
    const count = this.exiting.size;
    if (count > 0) this.logger.warn({ module, count }, `a ${kind} is stuck in native code, and outlives its worker`);
  }

  private dequeue(call: PooledCall): void {
    if (this.waiting.delete(call)) call.group?.leave(call);
  }

  private assign(call: PooledCall): boolean {
    for (const runner of this.runners) {
      if (runner.state !== 'ready' || runner.calls.size > 0) continue;
      call.begin(runner);
      return true;
    }
    const lent = call.isChild ? this.runnerOfParents() : undefined;
    if (lent !== undefined) {
      call.begin(lent);
      return true;
    }
    for (const lender of this.lenders) if (lender.host(call)) return true;
    if (!this.isFullOfNestedStreams()) return false;
    for (const stream of this.nestedStreams) if (stream.hostSibling(call)) return true;
    return false;
  }

  /** Whether a call behind the first waiting one could start in a runner that is in use. */
  private canLendRunner(): boolean {
    return this.lenders.size > 0 || this.nestedStreams.size >= this.size || this.runnerOfParents() !== undefined;
  }

  /** A runner that has only jobs which wait for their children. */
  private runnerOfParents(): Runner | undefined {
    for (const runner of this.runners) {
      if (runner.state === 'ready' && [...runner.calls.values()].every(({ isParent }) => isParent)) return runner;
    }
    return undefined;
  }

  /** Otherwise a runner becomes free without help, and a call can have it alone. */
  private isFullOfNestedStreams(): boolean {
    const streams = this.nestedStreams;
    return streams.size >= this.size && new Set([...streams].map(({ runner }) => runner)).size >= this.size;
  }

  /** Threads that are stuck in an addon never exit, so their number is limited. */
  private refill(): void {
    if (this.state !== 'serving' || this.retry !== undefined) return;
    const stuck = this.stuck();
    if (stuck !== undefined) this.onNotReplaced(new Error(stuck), stuck);
    const missing = Math.min(this.size, 2 * this.size - this.exiting.size) - this.runners.size;
    for (let count = 0; count < missing; count++) void this.addReplacement();
  }

  private async addReplacement(): Promise<void> {
    const { module, kind } = this.settings;
    const subject = `no ${kind} can load ${basename(module)}`;
    const overdue = setLivenessTimer(this.clock, this.loadMsMax, () => {
      const failure = `${subject} within ${formatDuration(this.loadMsMax)}`;
      this.recordFailure(new Error(failure), failure);
    });
    try {
      void this.observeReplacement(await this.addRunner());
    } catch (error) {
      this.onNotReplaced(error, subject);
    } finally {
      overdue.cancel();
    }
  }

  /** A module may load and then crash every runner, for example with a browser launch that it does not await. */
  private async observeReplacement(runner: Runner): Promise<void> {
    if (this.earlyExits < EARLY_EXITS_MAX) this.onReplaced();
    const hasExited = await waitAtMost(this.clock, PROBATION_MS, runner.exited.promise);
    this.earlyExits = hasExited && !runner.mayHaveWorked ? this.earlyExits + 1 : 0;
    if (!hasExited) this.onReplaced();
    else if (this.earlyExits >= EARLY_EXITS_MAX) {
      const { module, kind } = this.settings;
      const failure = `each new ${kind} exits right after loading ${basename(module)}`;
      this.onNotReplaced(new Error(failure), failure);
    }
  }

  private onReplaced(): void {
    this.failure = undefined;
    this.reportFailure();
  }

  /** Resolves when the runner has loaded the module. */
  private async addRunner(): Promise<Runner> {
    try {
      const runner = new Runner(this);
      this.runners.add(runner);
      await runner.loaded.promise;
      this.dispatch();
      return runner;
    } catch (cause) {
      const { module, kind } = this.settings;
      this.retry ??= this.clock.setTimer(RETRY_MS, this.onRetry, { unref: true });
      const message = `${module} cannot be loaded in a ${kind}: ${messageOrCause(cause)}`;
      throw new FlotillaError('SERVICE_INVALID', message, { cause });
    }
  }

  private readonly onRetry = (): void => {
    this.retry = undefined;
    this.refill();
  };

  private onNotReplaced(err: unknown, failure: string): void {
    this.recordFailure(err, failure);
    if (this.settings.whenBroken === 'fail' && !this.hasRunner()) this.failWaiting(err);
  }

  private recordFailure(err: unknown, failure: string): void {
    if (this.state === 'closed') return;
    this.logger.error(errorFields(err), `a ${this.settings.kind} cannot be replaced yet`);
    this.failure = failure;
    this.reportFailure();
  }

  private reportFailure(): void {
    if (this.settings.whenBroken === 'fail') return;
    this.causes.set(this, this.hasRunner() ? undefined : (this.stuck() ?? this.failure));
  }

  private hasRunner(): boolean {
    return [...this.runners].some(({ state }) => state === 'ready');
  }

  /** The calls have not reached a handler, so other workers can take them. */
  private rejectWaitingIfUnready(): void {
    const { reason } = this.causes;
    if (reason !== undefined) this.failWaiting(asRejection(unreadyError(reason)));
  }

  private failWaiting(error: unknown): void {
    for (const call of this.waiting) {
      this.dequeue(call);
      call.fail(error);
    }
  }
}

/** The pause after a failed load, which would otherwise occupy a core. Also the longest wait for an old runner. */
const RETRY_MS = 1_000;
/** After this many early exits, a replacement counts only when it has run for `PROBATION_MS`. */
const EARLY_EXITS_MAX = 2;
const PROBATION_MS = 1_000;
/** A replacement is overdue after this many times the pool's start, but not before `LOAD_MS_MIN`. */
const LOAD_FACTOR = 3;
const LOAD_MS_MIN = 30_000;
/** A killed process can take seconds to release its memory or GPU. A thread in native code may never end. */
const STOPPED_TIMEOUT_MS = { process: 10_000, thread: 1_000 } as const;
const CLOSED = 'the worker is closed';
