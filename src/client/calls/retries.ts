import { Attempts, backoffMs, FlotillaError, RpcError } from '../../base/index.js';
import {
  type ClusterCallOptions,
  isExemptFromShedding,
  isIdempotent,
  isShed,
  type MethodRef,
  watchSignals,
} from '../../rpc/index.js';
import { noWorker } from '../balancing/no-worker.js';
import type { WorkerRoute } from '../balancing/route.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { CallEnvironment } from './environment.js';
import { Interruption, isUnreachable } from './interruption.js';
import { LostWorkers, mayRiskAnother } from './lost-workers.js';
import {
  type CallPlacement,
  causedNoLoad,
  isStarting,
  lacksSlot,
  type PlacedCall,
  type Placement,
} from './placement.js';
import { pauseTimeout } from './waiting-calls.js';

/**
 * Executes the decisions of {@link CallRetries}. Every `begin` and `retry` leads to exactly one of the two callbacks.
 */
export interface AttemptHandler {
  /** See {@link PlacedCall.hasSmallInput}. Default false. */
  readonly hasSmallInput?: boolean;
  attempt(worker: RemoteWorker): void;
  giveUp(error: RpcError | FlotillaError): void;
}

/**
 * Decides whether a failed call is retried, for unary calls and streams. Its {@link CallPlacement} decides where each
 * attempt goes. A unary call creates it lazily, after a failure or when no worker could be picked immediately. Calls to
 * one fixed node are retried by `RetriedCall` in `src/rpc/channel/retried-call.ts`.
 */
export class CallRetries implements PlacedCall {
  readonly env: CallEnvironment;
  readonly method: MethodRef;
  readonly options: ClusterCallOptions | undefined;
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  readonly attempts: Attempts;
  placement: CallPlacement;
  failedAt: RemoteWorker[] | undefined = undefined;
  private readonly handler: AttemptHandler;
  /** Whether the call started before the client began draining. Such a call may continue. */
  private hasStarted = false;
  /** Until then, no worker of `failedAt` gets an extra attempt. */
  private avoidFailedUntilMs = 0;
  /** Set when an attempt of an idempotent call has found its worker unreachable. */
  private interruption: Interruption | undefined = undefined;
  private lost: LostWorkers | undefined = undefined;
  /** The errors recorded by {@link failedWhileOthersRun}. One may be reported again as the last attempt's error. */
  private recorded: readonly RpcError[] = [];
  /** How often the call has paused for demoted workers to respond. */
  private awaitPauses = 0;
  /** The error when the call last paused for them. */
  private awaitError: RpcError | undefined = undefined;
  /** When that wait ends. */
  private awaitEndMs = Number.POSITIVE_INFINITY;
  private hasAskedUnready = false;

  /** @param defaultTimeoutMs the timeout of a call that has none in its options; 0 for no timeout */
  constructor(
    env: CallEnvironment,
    method: MethodRef,
    options: ClusterCallOptions | undefined,
    placement: Placement,
    startedAtMs: number,
    defaultTimeoutMs: number,
    handler: AttemptHandler,
  ) {
    this.env = env;
    this.method = method;
    this.options = options;
    this.handler = handler;
    this.startedAtMs = startedAtMs;
    const timeoutMs = options?.timeoutMs ?? defaultTimeoutMs;
    const ownDeadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : startedAtMs + timeoutMs;
    this.deadlineMs = Math.min(ownDeadlineMs, options?.context?.deadline ?? Number.POSITIVE_INFINITY);
    this.attempts = new Attempts(env, this.deadlineMs);
    this.placement = placement.place(this);
  }

  get hasSmallInput(): boolean {
    return this.handler.hasSmallInput === true;
  }

  /** The caller's definition may be older than that of the workers. */
  get isExempt(): boolean {
    const { env, method } = this;
    const deciding = method.definition.loadShedding === undefined ? env.router.advertised(method.name) : method;
    return isExemptFromShedding(deciding?.definition, env);
  }

  route(): WorkerRoute<RemoteWorker> {
    return this.env.router.route(this.method.name, this.options?.filter);
  }

  handOver<Next extends CallPlacement>(next: Next): Next {
    this.placement = next;
    return next;
  }

  begin(): void {
    const { env, method } = this;
    if (env.closed || (env.draining && !this.hasStarted)) {
      this.giveUp(RpcError.of('CLOSED', 'the client was closed'));
      return;
    }
    this.hasStarted = true;
    let route: WorkerRoute<RemoteWorker>;
    try {
      route = this.route();
    } catch (error) {
      this.handler.giveUp(error instanceof FlotillaError ? error : RpcError.from(error));
      return;
    }
    if (route.workers.length === 0 && env.router.advertised(method.name) === undefined)
      env.reporter.reportUnserved(method.name);
    this.placement.acquire(route);
  }

  attempt(worker: RemoteWorker): void {
    if (this.interruption === undefined) this.handler.attempt(worker);
    else this.interruption.whenResponsive(worker, () => this.handler.attempt(worker));
  }

  onNoWorker(route: WorkerRoute<RemoteWorker>): void {
    if (this.asksUnready(route)) return;
    // A worker that the call has waited for in vain has left the route, but explains the failure best.
    const error = (route.workers.length === 0 ? this.awaitError : undefined) ?? noWorker(route, this.env.router.known);
    if (isIdempotent(this.method, this.options) && this.expectsWorker(route)) this.interrupt(error);
    if (this.interruption !== undefined) this.interruption.onNoWorker(error);
    else if (this.mayAwait(route)) this.awaitDemoted(error);
    else if (this.attempts.hasRetried) this.retry(error, undefined, true);
    else this.giveUp(error);
  }

  /**
   * Sends the call to an unready worker, once, and returns whether it did. The worker may have recovered without this
   * client knowing, and it still serves its active actors, which a call by name cannot tell from other methods.
   */
  private asksUnready({ workers }: WorkerRoute<RemoteWorker>): boolean {
    if (this.hasAskedUnready) return false;
    const responsive = workers.filter(
      ({ unready, isDraining, isSilent, connection }) =>
        unready !== undefined && !isDraining && !isSilent && connection !== 'unavailable',
    );
    if (responsive.length === 0) return false;
    this.hasAskedUnready = true;
    // When a large cluster is unready, rejected calls must not connect the client to all of it.
    const connected = responsive.filter(({ connection }) => connection !== 'idle');
    const asked = this.env.workers.connectsOnDemand && connected.length > 0 ? connected : responsive;
    this.attempt(asked[this.env.random.int(asked.length)] as RemoteWorker);
    return true;
  }

  /** Whether the route has a worker that is only temporarily unusable. */
  private expectsWorker(route: WorkerRoute<RemoteWorker>): boolean {
    const isRunning = route.workers.some(({ isDraining, isMissing }) => !isDraining && !isMissing);
    return isRunning || this.env.workers.justLapsed(route) !== undefined;
  }

  private mayAwait({ workers }: WorkerRoute<RemoteWorker>): boolean {
    return this.env.clock.nowMs() < this.awaitEndMs && workers.some(({ isAwaited }) => isAwaited);
  }

  /**
   * Pauses while the client finds out whether a demoted worker is alive. Sending the call there instead would turn a
   * certain "not executed" into an unknown outcome whenever the worker is dead.
   */
  private awaitDemoted(error: RpcError): void {
    const { clock, random, silenceMs } = this.env;
    this.awaitError = error;
    this.awaitEndMs = Math.min(this.awaitEndMs, clock.nowMs() + silenceMs);
    const pauseMs = backoffMs(AWAIT_BACKOFF, this.awaitPauses++, random.float());
    const timeoutError = (): RpcError => error;
    this.pause(pauseMs, () => this.begin(), timeoutError);
  }

  giveUp(error: RpcError): void {
    if (isShed(error)) this.env.counters.callsShed += 1;
    this.handler.giveUp(this.attempts.outcome(error));
  }

  /**
   * Retries or fails the call after a failed attempt.
   *
   * @param worker where the attempt was made; `undefined` when no worker could be picked
   * @param inputReusable false when the call's input cannot be sent a second time
   */
  retry(failure: RpcError, worker: RemoteWorker | undefined, inputReusable: boolean): void {
    this.hasStarted = true;
    if (worker !== undefined && inputReusable) {
      if (this.attempts.resendsAfterHandshake(failure)) {
        this.attempt(worker);
        return;
      }
      if (!isShed(failure) && this.placement.onRejected(failure, worker)) return;
    }
    const mayRunTwice = isIdempotent(this.method, this.options);
    const error = this.env.closed || worker === undefined ? failure : connectionLost(failure, worker.record.id);
    const isRepeated = worker !== undefined && this.failedAt?.includes(worker) === true;
    if (!this.recorded.includes(failure)) this.record(error, worker);
    if (!inputReusable) this.giveUp(error);
    else if (isShed(error)) this.moveOrGiveUp(error);
    else if (this.interruption?.handles(error) === true) this.interruption.onFailure(error, isRepeated);
    else if (isUnreachable(error) && this.lost?.areTooMany(this.route())) this.giveUp(this.lost.finalError(error));
    else this.retryIfAllowed(error, mayRunTwice);
  }

  /** A shed call is retried only at a worker that is not overloaded itself. Anything else would add to the overload. */
  private moveOrGiveUp(error: RpcError): void {
    const { env, placement } = this;
    const mayMove = this.options?.hashKey === undefined && placement.allowsExtraAttempt();
    const other = mayMove ? this.pickExtraWorker(this.failedAt ?? []) : undefined;
    if (other === undefined || this.attempts.retry(error, false, 'free') !== 'yes') {
      this.giveUp(error);
      return;
    }
    env.counters.retries += 1;
    this.attempt(other);
  }

  retryIfAllowed(error: RpcError, mayRunTwice: boolean): void {
    const { placement } = this;
    const verdict = this.attempts.retry(error, mayRunTwice, placement.costOf(error));
    if (verdict !== 'no' && placement.countsRetries) {
      this.env.counters[verdict === 'yes' ? 'retries' : 'retriesDenied'] += 1;
    }
    if (verdict === 'yes') placement.reacquire(error);
    else this.giveUp(error);
  }

  backOff(error: RpcError): void {
    const { clock, random } = this.env;
    this.failedAt = undefined;
    const pauseMs = this.attempts.pauseMs(error, clock.nowMs(), random.float());
    const timeoutError = (): RpcError => error;
    if (pauseMs === undefined) this.giveUp(error);
    else this.pause(pauseMs, () => this.begin(), timeoutError);
  }

  pause(pauseMs: number, next = () => this.begin(), timeoutError = pauseTimeout): void {
    const { options, attempts } = this;
    const signal = watchSignals(options);
    this.env.waiting.wait(attempts, { pauseMs, signal, timeoutError }, (error) =>
      error === undefined ? next() : this.giveUp(error),
    );
  }

  /** An attempt has failed while others are running, so nothing is decided yet. */
  failedWhileOthersRun(failure: RpcError, worker: RemoteWorker): void {
    const { clock, random } = this.env;
    const error = connectionLost(failure, worker.record.id);
    this.record(error, worker);
    this.recorded = [...this.recorded, failure];
    const nowMs = clock.nowMs();
    const pauseMs = this.attempts.pauseMs(error, nowMs, random.float()) ?? Number.POSITIVE_INFINITY;
    this.avoidFailedUntilMs = Math.max(this.avoidFailedUntilMs, nowMs + pauseMs);
  }

  private record(error: RpcError, worker: RemoteWorker | undefined): void {
    this.attempts.failed(error, worker?.record.id);
    if (worker === undefined) return;
    this.failedAt = [...(this.failedAt ?? []), worker];
    if (!isUnreachable(error) || !isIdempotent(this.method, this.options)) return;
    this.interrupt(error);
    if (error.maybeExecuted) this.lost?.add(worker);
  }

  /** Records that an idempotent call cannot reach a worker. */
  private interrupt(error: RpcError): void {
    this.lost ??= new LostWorkers(this.env);
    if (this.env.waitForReconnect !== false) this.interruption ??= new Interruption(this, error, this.lost);
  }

  /** An extra attempt has failed. */
  extraFailed(error: RpcError, worker: RemoteWorker): void {
    const isFree = causedNoLoad(connectionLost(error, worker.record.id)) || lacksSlot(error);
    // A starting worker stays usable, so uncounted rescues would return to it until the retry budget is empty.
    if (isFree && !isStarting(error)) this.attempts.countExtra(-1);
    this.failedWhileOthersRun(error, worker);
  }

  /**
   * Whether an extra attempt may be sent because the current ones are unresponsive or slow. It may not if the call is not
   * idempotent or has no attempts left, the placement allows none, or the retry budget is exhausted.
   *
   * @param running the workers of the running attempts
   */
  allowsExtra(running: readonly RemoteWorker[], why: ExtraKind): boolean {
    if (!isIdempotent(this.method, this.options) || !this.attempts.hasLeft || this.env.budget.tokens < 1) return false;
    // A worker that is busy with this method may be computing the answer.
    if (why === 'rescues' && running.some(({ busyWith }) => busyWith?.includes(this.method.name))) return false;
    const atRisk = this.lost?.countSilent(running) ?? running.length;
    return mayRiskAnother(atRisk, this.route()) && this.placement.allowsExtraAttempt();
  }

  /** Picks a healthy worker that is not overloaded for an extra attempt. */
  pickExtraWorker(running: readonly RemoteWorker[]): RemoteWorker | undefined {
    const { env, options, failedAt } = this;
    const nowMs = env.clock.nowMs();
    const route = this.route();
    const extra = env.router.pickAlive(route, options, [...running, ...(failedAt ?? [])], nowMs);
    if (extra !== undefined || failedAt === undefined || nowMs < this.avoidFailedUntilMs) return extra;
    return env.router.pickAlive(route, options, running, nowMs);
  }

  /**
   * Picks a worker that could take the call without a handshake. If there is none, the client connects to one, but only to
   * one at a time, because all its handshakes may be slow.
   */
  pickConnectedWorker(current: RemoteWorker): RemoteWorker | undefined {
    const { env, options, placement } = this;
    if (placement.isGranted || !placement.allowsExtraAttempt()) return undefined;
    const connected =
      options?.hashKey === undefined ? env.router.pickConnected(this.route(), this.failedAt) : undefined;
    const other = connected ?? this.pickExtraWorker([current]);
    if (other === undefined || other.isConnected) return other;
    if (other.connection === 'idle' && !env.workers.connections.isDialing) env.workers.connect(other);
    return undefined;
  }

  /** Counts an extra attempt that {@link allowsExtra} has allowed. */
  countExtra(why: ExtraKind): void {
    this.env.budget.withdraw();
    this.attempts.countExtra(1);
    this.env.counters[why] += 1;
  }

  /** Returns the caller's options for an attempt that is made now, with the time that the call has left. */
  attemptOptions(worker: RemoteWorker): ClusterCallOptions {
    const leftMs = this.deadlineMs - this.env.clock.nowMs();
    // A timeout of 0 would mean no deadline, so a call without time left gets the smallest positive number.
    const timeoutMs = leftMs === Number.POSITIVE_INFINITY ? 0 : Math.max(leftMs, Number.EPSILON);
    // The channel must not wait for its one worker: the placement waits, for any worker.
    const own = { waitForReady: false, timeoutMs, headers: this.placement.headersFor(worker) };
    return this.attempts.optionsFor(this.options === undefined ? own : Object.assign({}, this.options, own));
  }
}

export type ExtraKind = 'rescues' | 'hedges';

/** A ping usually takes one round trip, but a silent worker is awaited for `rpc.silenceMs`. */
const AWAIT_BACKOFF = { baseMs: 2, maxMs: 100 };

/** Returns a connection error for a call whose channel was closed while the client is still open. */
function connectionLost(error: RpcError, workerId: string): RpcError {
  if (error.reason !== 'CLOSED') return error;
  const reason = error.maybeExecuted ? 'CONNECTION_LOST' : 'NOT_CONNECTED';
  return RpcError.of(reason, `the connection to worker ${workerId} was closed`, { cause: error });
}
