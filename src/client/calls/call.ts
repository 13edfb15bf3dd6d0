import {
  type Clock,
  type FlotillaError,
  linkSignals,
  REASONS,
  RpcError,
  rejectAtCaller,
  type Settle,
  type Timer,
} from '../../base/index.js';
import {
  type ClusterCallOptions,
  isShed,
  isSmallMessage,
  MethodCalls,
  type MethodRef,
  unreadyReasonOf,
} from '../../rpc/index.js';
import type { RemoteWorker, UnaryAttempt } from '../workers/remote-worker.js';
import { isAnswer } from '../workers/worker-probe.js';
import type { CalledMethod } from './called-methods.js';
import type { CallEnvironment } from './environment.js';
import type { CallPlacement, Placement } from './placement.js';
import { type AttemptHandler, CallRetries, type ExtraKind } from './retries.js';

/**
 * One unary call of a cluster client, with all its attempts. Usually only the main attempt is in flight. An extra
 * attempt runs concurrently at another worker when the hedging delay has passed, or when the workers of all running
 * attempts are unresponsive (a rescue). The first result wins.
 *
 * On the happy path, a call allocates only this object and its promise.
 */
export class ClusterCall implements Settle, UnaryAttempt, AttemptHandler {
  listIndex = -1;
  private readonly env: CallEnvironment;
  private readonly method: MethodRef;
  private readonly input: unknown;
  private options: ClusterCallOptions | undefined;
  private readonly called: CalledMethod;
  private readonly placement: Placement;
  /** Resolves the promise of the call, with its value or with a promise that rejects. */
  private settleWith: (result: unknown) => void = ignore;
  private readonly startedAtMs: number;
  /** Where the main attempt was sent. */
  private worker: RemoteWorker | undefined = undefined;
  private lazyRetries: CallRetries | undefined = undefined;
  private settled = false;
  private mainRuns = false;
  /** The workers of the extra attempts that are running. */
  private extras: readonly RemoteWorker[] = NONE;
  /** The error of a main attempt that failed while an extra attempt was running. */
  private mainError: RpcError | undefined = undefined;
  private hedge: Hedge | undefined = undefined;
  /** Whether a rescue waits for its worker to respond. */
  private isProbing = false;

  constructor(
    env: CallEnvironment,
    method: MethodRef,
    called: CalledMethod,
    input: unknown,
    options: ClusterCallOptions | undefined,
  ) {
    this.env = env;
    this.method = method;
    this.called = called;
    this.placement = called.placement;
    this.input = input;
    this.options = options;
    this.startedAtMs = env.clock.nowMs();
  }

  get hasSmallInput(): boolean {
    return isSmallMessage(this.input, SMALL_INPUT_BYTES_MAX);
  }

  /** Picks a worker and sends the call there. */
  start(): Promise<unknown> {
    // The optimising compiler inlines an executor that is written here, so it allocates no closure.
    const promise = new Promise((resolve) => {
      this.settleWith = resolve;
    });
    if (this.options?.hedgeAfterMs !== undefined) this.startHedge(this.options, this.options.hedgeAfterMs);
    this.sendFirst();
    return promise;
  }

  /** The main attempt has succeeded. */
  resolve(value: unknown): void {
    const worker = this.worker as RemoteWorker;
    this.mainRuns = false;
    worker.removeCall(this);
    this.lazyRetries?.placement.release(false);
    recordSuccess(this.env, worker);
    this.succeed(value, worker);
  }

  /** The main attempt has failed. */
  reject(error: RpcError): void {
    const worker = this.worker as RemoteWorker;
    this.mainRuns = false;
    worker.removeCall(this);
    this.lazyRetries?.placement.release(true);
    recordFailure(this.env, worker, error, this.retries().placement);
    if (this.settled) return;
    if (this.extras.length === 0 || isFinal(error)) {
      this.retries().retry(error, worker, true);
      return;
    }
    this.retries().failedWhileOthersRun(error, worker);
    this.mainError = error;
  }

  attempt(worker: RemoteWorker): void {
    this.send(worker, this.retries().attemptOptions(worker));
  }

  giveUp(error: RpcError | FlotillaError): void {
    this.fail(this.isRunning() && error instanceof RpcError ? error.asMaybeExecuted() : error);
  }

  /**
   * Also sends the call to another worker if all its attempts are at unresponsive workers. That worker has to respond
   * first: if this client is cut off from all of them, the attempt is needed later.
   */
  rescue(): void {
    if (this.isProbing || this.expectsAnswer() || !this.allowsExtra('rescues')) return;
    const other = this.retries().pickExtraWorker(this.running());
    if (other === undefined) return;
    this.isProbing = true;
    this.env.workers.probe(other, (hasResponded) => {
      this.isProbing = false;
      if (hasResponded && !this.expectsAnswer() && this.allowsExtra('rescues')) this.sendExtra(other, 'rescues');
    });
  }

  /** Moves the call from a worker whose handshake is overdue to a connected one. It was not sent, so this is no retry. */
  moveIfUnsent(): boolean {
    if (!this.mainRuns || this.settled || this.extras.length > 0) return true;
    const worker = this.worker as RemoteWorker;
    const other = this.retries().pickConnectedWorker(worker);
    if (other === undefined || worker.channel.withdraw?.(this) !== true) return false;
    worker.removeCall(this);
    worker.countEnd();
    this.attempt(other);
    return true;
  }

  private sendFirst(): void {
    const { env, options } = this;
    let worker: RemoteWorker | undefined;
    try {
      if (!env.closed && !env.draining) worker = this.placement.pickFirst(this.method, options);
    } catch (error) {
      this.fail(error);
      return;
    }
    if (worker === undefined) this.retries().begin();
    else this.send(worker, options);
  }

  private startHedge(options: ClusterCallOptions, afterMs: number): void {
    this.hedge = new Hedge(this.env.clock, options, afterMs, () => {
      if (this.extras.length > 0 || !this.allowsExtra('hedges')) return;
      const other = this.retries().pickExtraWorker(this.running());
      if (other !== undefined) this.sendExtra(other, 'hedges');
    });
    this.options = this.hedge.options;
  }

  /** Whether an attempt is running at a responsive worker. */
  private expectsAnswer(): boolean {
    return (this.mainRuns && this.worker?.isSilent === false) || this.extras.some(({ isSilent }) => !isSilent);
  }

  private isRunning(): boolean {
    return this.mainRuns || this.extras.length > 0;
  }

  private running(): readonly RemoteWorker[] {
    return this.mainRuns ? [this.worker as RemoteWorker, ...this.extras] : this.extras;
  }

  private allowsExtra(why: ExtraKind): boolean {
    // Once all attempts have failed, `CallRetries` decides when and where the next one is sent.
    return !this.settled && !this.env.closed && this.isRunning() && this.retries().allowsExtra(this.running(), why);
  }

  private sendExtra(other: RemoteWorker, why: ExtraKind): void {
    this.retries().countExtra(why);
    const end = (): void => {
      other.removeCall(extra);
      this.extras = this.extras.filter((worker) => worker !== other);
    };
    const extra: UnaryAttempt & Settle = {
      listIndex: -1,
      rescue: () => this.rescue(),
      resolve: (value) => {
        end();
        recordSuccess(this.env, other);
        this.succeed(value, other);
      },
      reject: (error) => {
        end();
        recordFailure(this.env, other, error);
        if (!this.settled) this.extraFailed(error, other);
      },
    };
    this.extras = [...this.extras, other];
    other.countStart();
    other.addCall(extra);
    other.channel.begin(this.method, this.input, this.retries().attemptOptions(other), extra);
  }

  private extraFailed(error: RpcError, worker: RemoteWorker): void {
    const { mainError } = this;
    this.retries().extraFailed(error, worker);
    // The error may be specific to that worker (a missing method, for example), so wait for one that is merely slow.
    if (isFinal(error) && !this.expectsAnswer()) this.retries().retry(error, worker, true);
    else if (!this.isRunning() && mainError !== undefined) {
      this.mainError = undefined;
      this.retries().retry(mainError, this.worker, true);
    }
  }

  private send(worker: RemoteWorker, options: ClusterCallOptions | undefined): void {
    this.worker = worker;
    this.mainRuns = true;
    worker.countStart();
    worker.addCall(this);
    worker.channel.begin(this.method, this.input, options, this);
  }

  private succeed(value: unknown, { succeededMs }: RemoteWorker): void {
    if (this.settled) return;
    this.settled = true;
    this.statistics().succeeded(this.options?.priority ?? 'data', succeededMs - this.startedAtMs);
    this.hedge?.stop();
    this.settleWith(value);
  }

  private fail(error: unknown): void {
    this.settled = true;
    const durationMs = this.env.clock.nowMs() - this.startedAtMs;
    this.statistics().failed(this.options?.priority ?? 'data', RpcError.from(error), durationMs);
    this.hedge?.stop();
    this.settleWith(rejectAtCaller(error));
  }

  private statistics(): MethodCalls {
    this.called.calls ??= new MethodCalls(this.method.name);
    return this.called.calls;
  }

  private retries(): CallRetries {
    const { env, method, options, placement, startedAtMs } = this;
    const timeoutMs = env.classTimeoutsMs[options?.priority ?? 'data'];
    this.lazyRetries ??= new CallRetries(env, method, options, placement, startedAtMs, timeoutMs, this);
    return this.lazyRetries;
  }
}

/** Whether a retry cannot help. `CLOSED` only means that the channel to one worker was closed. */
function isFinal({ retryable, reason }: RpcError): boolean {
  return !retryable && reason !== 'CLOSED';
}

function ignore(): void {}

/** Limits the bytes that are sent in vain if a worker has no slot for a call without a reservation. */
const SMALL_INPUT_BYTES_MAX = 16 * 1024;
const NONE: readonly RemoteWorker[] = [];

/**
 * The timer that starts the extra attempt of a hedged call ("The Tail at Scale", Dean and Barroso 2013), and the signal
 * that cancels the slower attempt once the call has its result.
 */
class Hedge {
  /** The caller's options, with a signal that also cancels the slower attempt. */
  readonly options: ClusterCallOptions;
  private readonly slower = new AbortController();
  private readonly linked: ReturnType<typeof linkSignals> | undefined;
  private readonly timer: Timer;

  constructor(clock: Clock, options: ClusterCallOptions, afterMs: number, onDue: () => void) {
    const { signal } = this.slower;
    this.linked = options.signal === undefined ? undefined : linkSignals(options.signal, signal);
    this.options = { ...options, signal: this.linked?.signal ?? signal };
    this.timer = clock.setTimer(afterMs, onDue);
  }

  /** Must be called when the call has ended. */
  stop(): void {
    this.timer.cancel();
    this.slower.abort();
    this.linked?.unlink();
  }
}

/** Records that `worker` has answered a call with a result. Successes refill the retry budget. */
export function recordSuccess(env: CallEnvironment, worker: RemoteWorker): void {
  worker.countAnswer();
  worker.succeededMs = worker.answeredMs;
  worker.outlier.failures = 0;
  env.budget.deposit();
}

/** Records that a call on `worker` has failed. Errors that are the worker's fault count towards its ejection. */
export function recordFailure(
  env: CallEnvironment,
  worker: RemoteWorker,
  error: RpcError,
  placement?: CallPlacement,
): void {
  const answered = isAnswer(error);
  if (answered) worker.countAnswer();
  else worker.countEnd();
  // One overloaded actor says nothing about its worker.
  if (isShed(error) && !error.maybeExecuted && placement?.waitsAtWorker !== true) env.workers.markOverloaded(worker);
  const isExcused = error.reason === 'DEADLINE' && isTimeoutExcused(worker, placement, env.clock.nowMs());
  if (REASONS[error.reason].againstPeer && !isExcused) {
    if (placement?.isFailureCounted(worker) !== true) env.workers.countFailure(worker);
  } else if (answered) worker.outlier.failures = 0;
  if (error.reason === 'DRAINING') worker.setUnready(unreadyReasonOf(error) ?? worker.unready);
}

/** A call that was in the queue, a mailbox or a backlog may have spent its time there, through no fault of the worker. */
function isTimeoutExcused(worker: RemoteWorker, placement: CallPlacement | undefined, nowMs: number): boolean {
  // With an idle channel, the call has waited for the client's turn to connect.
  if (nowMs < worker.overloadedUntilMs || worker.connection === 'idle') return true;
  if (placement === undefined) return false;
  const { isGranted, waitsAtWorker, call } = placement;
  // The first timeouts of an overload come before any call is shed, but the worker has been completing others.
  const wasProductive = worker.succeededMs > (call.startedAtMs + nowMs) / 2;
  return isGranted || waitsAtWorker || wasProductive || call.options?.isTimeoutUntrusted === true;
}
