import { Attempts, certifies, deniedIn, FlotillaError, type RetryCost, RpcError } from '../../base/index.js';
import {
  type ClusterCallOptions,
  isExemptFromShedding,
  isIdempotent,
  isLimited,
  isQueueTimeout,
  isShed,
  type MethodRef,
  QueueBudget,
  SLOT_HEADER,
} from '../../rpc/index.js';
import type { WorkerRoute } from '../balancing/route.js';
import { RemoteWorker } from '../workers/remote-worker.js';
import { callIdWait, isInBurst } from './call-id-wait.js';
import { deadlineOf, timeoutUntil } from './deadline.js';
import type { CallEnvironment } from './environment.js';
import { Interruption } from './interruption.js';
import { LostWorkers } from './lost-workers.js';
import { shardedError } from './named-worker.js';
import { withClosedChannel } from './outcomes.js';
import { BalancedPicker } from './pickers/balanced.js';
import { knownOwner, OwnerPicker } from './pickers/owner.js';
import type { CallView, Picker, Step } from './pickers/picker.js';
import { QueuedPicker } from './pickers/queued.js';
import { needsPing, responseWait } from './response-wait.js';
import { classify, type Failure, isUnreachable, RULES, type Rule } from './retry-rules.js';
import { closedError, type Wait, type Wake, waitTimeout } from './waiting-calls.js';

/**
 * Owns a call of any kind between its attempts. It asks a {@link Picker} for a worker, waits, and looks up in {@link RULES} what
 * follows a failure. A unary call creates it only after a failure, or if {@link pickFirst} finds no worker. Calls to one
 * fixed node are retried by `RetriedCall` in `src/rpc/channel/retried-call.ts`.
 */
export class CallLoop implements CallView {
  readonly env: CallEnvironment;
  readonly method: MethodRef;
  readonly options: ClusterCallOptions | undefined;
  readonly input: unknown;
  readonly startedAtMs: number;
  readonly attempts: Attempts;
  picker: Picker;
  failedAt: readonly RemoteWorker[] | undefined = undefined;
  /** Set when an idempotent call cannot reach a worker. So is `interruption`, unless `retry.waitForReconnect` is off. */
  lost: LostWorkers | undefined = undefined;
  private interruption: Interruption | undefined = undefined;
  private lazyBudget: QueueBudget | undefined = undefined;
  private readonly handler: AttemptHandler;

  /** @param defaultTimeoutMs the timeout of a call that has none in its options; 0 for no timeout */
  constructor(
    env: CallEnvironment,
    method: MethodRef,
    options: ClusterCallOptions | undefined,
    startedAtMs: number,
    defaultTimeoutMs: number,
    handler: AttemptHandler,
  ) {
    this.env = env;
    this.method = method;
    this.options = options;
    this.handler = handler;
    this.input = handler.input;
    this.startedAtMs = startedAtMs;
    this.attempts = new Attempts(env, deadlineOf(options, startedAtMs, defaultTimeoutMs));
    if (method.shard !== undefined) this.picker = new OwnerPicker(this);
    else this.picker = startsQueued(method, options) ? new QueuedPicker(this) : new BalancedPicker(this);
  }

  get deadlineMs(): number {
    return this.attempts.deadlineMs;
  }

  /** The caller's definition may be older than that of the workers. */
  get isExempt(): boolean {
    const { env, method } = this;
    const deciding = method.definition.loadShedding === undefined ? env.router.advertised(method.name) : method;
    return isExemptFromShedding(deciding?.definition, env);
  }

  /** All attempts share it, until one may have started. A worker that declares the limit can appear at any time. */
  get queueBudget(): QueueBudget | undefined {
    this.lazyBudget ??= this.options?.queueBudget ?? this.newBudget(this.startedAtMs);
    return this.lazyBudget !== undefined && this.attempts.maybeExecuted ? QueueBudget.UNLIMITED : this.lazyBudget;
  }

  route(): WorkerRoute<RemoteWorker> {
    return this.env.router.route(this.method.name, this.options?.filter);
  }

  /**
   * Starts a call that has made no attempt.
   *
   * @param picked the result of {@link pickFirst}
   */
  start(picked?: RemoteWorker): void {
    this.take(picked);
  }

  /**
   * @param inputReusable false when the call's input cannot be sent a second time
   * @param isRecorded whether the failure was passed to {@link record}, because other attempts were running
   */
  onFailure(thrown: RpcError, worker: RemoteWorker, inputReusable: boolean, isRecorded = false): void {
    const error = this.errorOf(thrown, worker);
    const failure = inputReusable ? this.refine(classify(error), error, worker) : 'final';
    const rule = RULES[failure][this.picker.mode];
    const isRepeated = this.failedAt?.includes(worker) === true;
    if (rule.cost !== 'none' && !isRecorded) this.record(error, worker);
    if (this.interruption !== undefined && rule.ifInterrupted !== undefined) {
      this.take(this.interruption.onFailure(error, rule.ifInterrupted, isRepeated));
    } else if (isUnreachable(failure) && this.lost?.mayRiskAnother() === false) {
      this.take(this.lost.finalError(error));
    } else this.take(this.apply(rule, error, worker));
  }

  /** @param error a result of {@link errorOf} */
  record(error: RpcError, worker: RemoteWorker): void {
    this.attempts.failed(error, worker.record.id);
    this.failedAt = [...(this.failedAt ?? []), worker];
    if (!isUnreachable(classify(error))) return;
    this.interrupt(error);
    if (error.maybeExecuted) this.lost?.add(worker);
  }

  /** The search for an owner does not appear in the client's counters. */
  count(counter: 'retries' | 'retriesDenied'): void {
    if (this.picker.mode !== 'owner') this.env.counters[counter] += 1;
  }

  /** Returns the caller's options for an attempt that is made now, with the time that the call has left. */
  attemptOptions(kind: 'main' | 'extra'): ClusterCallOptions {
    const slot = kind === 'main' ? this.picker.slot : undefined;
    const timeoutMs = timeoutUntil(this.deadlineMs, this.env.clock.nowMs());
    const given = this.options?.headers;
    const headers = slot === undefined ? given : Object.assign({}, given, { [SLOT_HEADER]: String(slot.id) });
    // The channel must not wait for its one worker: the loop waits, for any worker. The option `worker` is part of the route.
    const own = { waitForReady: false, worker: undefined, timeoutMs, headers, queueBudget: this.budgetOf(kind) };
    return this.attempts.optionsFor(this.options === undefined ? own : Object.assign({}, this.options, own));
  }

  /** An attempt that has outlasted the budget has probably started, so its hedge or rescue gets a new one. */
  private budgetOf(kind: 'main' | 'extra'): QueueBudget | undefined {
    const { queueBudget } = this;
    if (kind === 'main' || queueBudget === undefined) return queueBudget;
    const nowMs = this.env.clock.nowMs();
    return nowMs < queueBudget.endMs ? queueBudget : this.newBudget(nowMs);
  }

  private newBudget(startedAtMs: number): QueueBudget | undefined {
    const limitMs = queueTimeoutOf(this.method, this.options, this.env.router);
    return limitMs === undefined ? undefined : new QueueBudget(this.method.name, limitMs, startedAtMs);
  }

  /** The loop. Without a step, the call picks. */
  private take(given: Step | undefined): void {
    let step: Step;
    try {
      step = given ?? this.pick();
    } catch (error) {
      this.handler.giveUp(error instanceof FlotillaError ? error : RpcError.from(error));
      return;
    }
    if (step instanceof RemoteWorker) this.send(step);
    else if (step instanceof RpcError) this.fail(step);
    else this.park(step, (next) => this.take(next));
  }

  /** @throws FlotillaError `FILTER_INVALID` */
  private pick(): Step {
    const { env, method } = this;
    if (env.closed) return closedError();
    const obstacle = this.interruption?.check();
    if (obstacle !== undefined) return obstacle;
    const route = this.route();
    if (route.workers.length === 0 && env.router.advertised(method.name) === undefined) {
      env.reporter.reportUnserved(method.name);
    }
    const step = this.pickerFor(route).pick(route);
    return step instanceof RemoteWorker || this.picker.mode !== 'balanced' ? step : this.withoutWorker(step, route);
  }

  /** The other modes wait for a worker anyway. A balanced call does so only if it is interrupted. */
  private withoutWorker(step: Wait | RpcError, route: WorkerRoute<RemoteWorker>): Step {
    const error = step instanceof RpcError ? step : step.explain();
    const isRunning = route.workers.some(({ standing }) => !standing.isDraining && standing.presence === 'running');
    if (isRunning || this.env.workers.demoted.justLapsed(route) !== undefined) this.interrupt(error);
    if (this.interruption !== undefined) {
      const next = this.interruption.onNoWorker(error, route);
      this.failedAt = undefined;
      return next;
    }
    if (step !== error || !this.attempts.hasRetried) return step;
    this.attempts.failed(error);
    return this.charge(error, 'free') ? this.backOff(error) : error;
  }

  /** Some rows apply only under a condition that the error does not show. */
  private refine(failure: Failure, error: RpcError, worker: RemoteWorker): Failure {
    const { waiting, interrupted } = this.env;
    // Not in `classify`, because a call does not wait for its hedge after a final error.
    if (isQueueTimeout(error)) return 'final';
    if (failure === 'earlyData' && !this.attempts.resendsAfterHandshake(error)) return 'notStarted';
    if (failure === 'noCallId' && (!isInBurst(worker) || waiting.size >= interrupted.countMax)) return 'noStream';
    const isUnknown = error.reason === 'METHOD_UNKNOWN' && !error.maybeExecuted;
    return isUnknown && this.route().workers.length > 0 ? 'outdated' : failure;
  }

  private apply({ next, cost }: Rule, error: RpcError, worker: RemoteWorker): Step | undefined {
    const pay = (): boolean => cost === 'none' || this.charge(error, cost);
    switch (next) {
      case 'fail':
        return error;
      case 'sameWorker':
        return worker;
      case 'pick':
        return undefined;
      case 'failOver':
        return pay() ? (this.failOver() ?? this.backOff(error)) : error;
      case 'backOff':
        return pay() ? this.backOff(error) : error;
      case 'pickWithCapacity': {
        const other = this.pickWithCapacity();
        return other !== undefined && pay() ? other : error;
      }
      case 'awaitCallId':
        return callIdWait(worker, error, this.env.clock);
      case 'awaitSlot':
        return (this.picker instanceof OwnerPicker ? this.picker : this.switchTo(QueuedPicker)).awaitSlot(error);
      case 'findOwner':
        // A caller without the method's definition learns only now that it is sharded.
        if (this.options?.worker !== undefined) return shardedError(this.method);
        // The attempts of another mode were part of the search, which only the deadline limits.
        if (this.picker.mode !== 'owner') this.attempts.resetCount();
        return this.switchTo(OwnerPicker).findOwner(error);
    }
  }

  /** Returns whether idempotency, `attemptsMax` and the retry budget allow a retry, and counts it. */
  private charge(error: RpcError, cost: RetryCost): boolean {
    const verdict = this.attempts.retry(error, isIdempotent(this.method, this.options), cost);
    if (verdict !== 'no') this.count(verdict === 'yes' ? 'retries' : 'retriesDenied');
    return verdict === 'yes';
  }

  private failOver(): Step | undefined {
    if (this.env.clock.nowMs() >= this.deadlineMs) return undefined;
    const route = this.route();
    return this.pickerFor(route).failOver(route);
  }

  private backOff(error: RpcError): Step {
    this.failedAt = undefined;
    return this.picker.backOff(error);
  }

  private pickWithCapacity(): RemoteWorker | undefined {
    const { env, options } = this;
    if (options?.hashKey !== undefined || !this.picker.allowsExtraAttempt()) return undefined;
    return env.router.pickAlive(this.route(), options, this.failedAt ?? [], env.clock.nowMs());
  }

  /** A balanced call moves to the queue if a worker limits its method. */
  private pickerFor({ isLimited }: WorkerRoute<RemoteWorker>): Picker {
    return isLimited && this.picker.mode === 'balanced' ? this.switchTo(QueuedPicker) : this.picker;
  }

  private switchTo<Next extends Picker>(Kind: new (call: CallView) => Next): Next {
    const picker = this.picker instanceof Kind ? this.picker : new Kind(this);
    this.picker = picker;
    return picker;
  }

  /** No call is sent into a connection that is probably dead. After an interruption, every connection is in doubt. */
  send(worker: RemoteWorker): void {
    const { env, interruption } = this;
    const isInDoubt = interruption !== undefined && !worker.hasRespondedSince(interruption.sinceMs);
    if (!isInDoubt && !needsPing(this.picker, worker)) {
      this.handler.attempt(worker);
      return;
    }
    const sinceMs = env.clock.nowMs();
    interruption?.restart();
    this.park(responseWait(this.picker, worker, interruption && (() => interruption.timeoutError())), (outcome) => {
      if (outcome instanceof RemoteWorker) return this.handler.attempt(outcome);
      const silence = RpcError.of('NOT_CONNECTED', `worker ${worker.record.id} does not respond`);
      this.picker.onEnd(worker, silence);
      this.take(outcome ?? this.afterSilence(worker, silence, sinceMs));
    });
  }

  /** The worker is suspected by now, so the next pick prefers others. The pause matters if the ping has failed immediately. */
  private afterSilence(worker: RemoteWorker, error: RpcError, sinceMs: number): Step {
    const { clock, backoff } = this.env;
    if (this.interruption === undefined) {
      this.failedAt = undefined;
      return { pauseMs: Math.max(0, sinceMs + backoff.baseMs - clock.nowMs()), explain: () => waitTimeout(error) };
    }
    if (this.failedAt?.includes(worker) !== true) this.failedAt = [...(this.failedAt ?? []), worker];
    return this.interruption.onSilence(error);
  }

  private park(wait: Wait, resume: Wake): void {
    const { waiting, interrupted } = this.env;
    if (this.interruption === undefined) {
      waiting.park(this, wait, resume);
      return;
    }
    interrupted.count += 1;
    waiting.park(this, wait, (outcome) => {
      interrupted.count -= 1;
      resume(outcome);
    });
  }

  private fail(error: RpcError): void {
    if (isShed(error)) this.env.counters.callsShed += 1;
    this.handler.giveUp(this.attempts.outcome(error));
  }

  /** Records that the call cannot reach a worker. */
  private interrupt(error: RpcError): void {
    if (!isIdempotent(this.method, this.options)) return;
    this.lost ??= new LostWorkers(this);
    if (this.env.waitForReconnect) this.interruption ??= new Interruption(this, error, this.lost);
  }

  /**
   * Makes an error that concerns only one worker retryable. A denied worker is listed until its lease expires.
   */
  errorOf(thrown: RpcError, worker: RemoteWorker): RpcError {
    const { record } = worker;
    const denied = thrown.reason === 'UNAUTHENTICATED' ? deniedIn(thrown.message) : undefined;
    const isDenied = denied?.role === 'worker' && certifies(denied, record.id);
    if (isDenied && this.route().workers.some((other) => other !== worker && other.connection !== 'unavailable')) {
      return RpcError.of('CONNECT_FAILED', thrown.message, { cause: thrown, maybeExecuted: thrown.maybeExecuted });
    }
    return this.env.closed ? thrown : withClosedChannel(thrown, worker);
  }
}

/** Carries out the decisions of a {@link CallLoop}. Each `start` and `onFailure` leads to exactly one of the two callbacks. */
export interface AttemptHandler {
  readonly input?: unknown;
  attempt(worker: RemoteWorker): void;
  giveUp(error: RpcError | FlotillaError): void;
}

/**
 * Picks the worker for the first attempt of a unary call, without allocating. Returns `undefined` if the call needs its loop.
 *
 * @throws FlotillaError `FILTER_INVALID`
 */
export function pickFirst(
  env: CallEnvironment,
  method: MethodRef,
  options: ClusterCallOptions | undefined,
): RemoteWorker | undefined {
  if (method.shard !== undefined)
    return isLimited(method.definition) ? undefined : knownOwner(env, method.name, method.shard);
  if (startsQueued(method, options)) return undefined;
  const route = env.router.route(method.name, options?.filter);
  return route.isLimited ? undefined : env.router.pick(route, options);
}

/** The `queueTimeoutMs` of a call, or else of the caller's definition, or else of the workers' one. */
export function queueTimeoutOf(
  { name, definition }: MethodRef,
  options: ClusterCallOptions | undefined,
  router: CallEnvironment['router'] | undefined,
): number | undefined {
  return options?.queueTimeoutMs ?? definition.queueTimeoutMs ?? router?.advertised(name)?.definition.queueTimeoutMs;
}

function startsQueued({ definition }: MethodRef, options: ClusterCallOptions | undefined): boolean {
  return options?.waitForReady === true || isLimited(definition);
}
