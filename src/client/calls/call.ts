import {
  type Clock,
  type FlotillaError,
  linkSignals,
  RpcError,
  rejectAtCaller,
  type Settle,
  type Timer,
} from '../../base/index.js';
import {
  type ClusterCallOptions,
  isIdempotent,
  isSmallMessage,
  LANE_PAYLOAD_MAX,
  MethodCalls,
  type MethodRef,
} from '../../rpc/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { RemoteWorker, UnaryAttempt } from '../workers/remote-worker.js';
import { type AttemptHandler, CallLoop, pickFirst } from './call-loop.js';
import type { CallEnvironment } from './environment.js';
import { ExtraAttempts, type ExtraKind } from './extra-attempts.js';
import { recordFailure, recordSuccess } from './outcomes.js';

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
  /** Resolves the promise of the call, with its value or with a promise that rejects. */
  private settleWith: (result: unknown) => void = ignore;
  private readonly startedAtMs: number;
  /** Where the main attempt was sent. */
  private worker: RemoteWorker | undefined = undefined;
  private lazyLoop: CallLoop | undefined = undefined;
  private lazyPolicy: ExtraAttempts | undefined = undefined;
  private settled = false;
  private mainRuns = false;
  /** The workers of the extra attempts that are running. */
  private extras: readonly RemoteWorker[] = NONE;
  /** The error of a main attempt that failed while an extra attempt was running. */
  private mainError: RpcError | undefined = undefined;
  private hedge: Hedge | undefined = undefined;
  /** Whether a rescue waits for its worker to respond. */
  private isProbing = false;

  constructor(env: CallEnvironment, method: MethodRef, input: unknown, options: ClusterCallOptions | undefined) {
    this.env = env;
    this.method = method;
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
    this.lazyLoop?.picker.onEnd(worker, undefined);
    recordSuccess(this.env, worker);
    this.succeed(value, worker);
  }

  /** The main attempt has failed. */
  reject(error: RpcError): void {
    const worker = this.worker as RemoteWorker;
    this.mainRuns = false;
    worker.removeCall(this);
    const loop = this.loop();
    loop.picker.onEnd(worker, error);
    recordFailure(this.env, worker, error, loop.picker);
    if (this.settled) return;
    if (this.extras.length === 0 || loop.classify(error, worker) === 'final') {
      loop.onFailure(error, worker, true);
      return;
    }
    this.policy().onFailure(error, worker);
    this.mainError = error;
  }

  attempt(worker: RemoteWorker): void {
    this.send(worker, this.loop().attemptOptions(worker));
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
    const other = this.policy().pick(this.running());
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
    const other = this.policy().pickConnected(worker);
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
      if (!env.closed && !env.draining) worker = pickFirst(env, this.method, options);
    } catch (error) {
      this.fail(error);
      return;
    }
    if (worker === undefined) this.loop().start();
    else if (!env.workers.isQuiet(worker, this.startedAtMs) || this.servesAsPing()) this.send(worker, options);
    // The channel would have given a large input the timeout of its traffic class.
    else this.loop(isSmallMessage(this.input, LANE_PAYLOAD_MAX) ? 'data' : 'bulk').start(worker);
  }

  /** A call that can be retried, rescued or hedged risks no more on a dead connection than a ping does. */
  private servesAsPing(): boolean {
    const { attemptsMax, budget } = this.env;
    return isIdempotent(this.method, this.options) && attemptsMax > 1 && budget.tokens >= 1;
  }

  private startHedge(options: ClusterCallOptions, afterMs: number): void {
    this.hedge = new Hedge(this.env.clock, options, afterMs, () => {
      if (this.extras.length > 0 || !this.allowsExtra('hedges')) return;
      const other = this.policy().pick(this.running());
      if (other !== undefined) this.sendExtra(other, 'hedges');
    });
    this.options = this.hedge.options;
  }

  /** Whether an attempt is running at a responsive worker. */
  private expectsAnswer(): boolean {
    return this.running().some(({ standing }) => standing.responds);
  }

  private isRunning(): boolean {
    return this.mainRuns || this.extras.length > 0;
  }

  private running(): readonly RemoteWorker[] {
    return this.mainRuns ? [this.worker as RemoteWorker, ...this.extras] : this.extras;
  }

  private allowsExtra(why: ExtraKind): boolean {
    // Once all attempts have failed, `CallLoop` decides when and where the next one is sent.
    return !this.settled && !this.env.closed && this.isRunning() && this.policy().allows(this.running(), why);
  }

  private sendExtra(other: RemoteWorker, why: ExtraKind): void {
    this.policy().count(why);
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
    other.channel.begin(this.method, this.input, this.loop().attemptOptions(other), extra);
  }

  private extraFailed(error: RpcError, worker: RemoteWorker): void {
    const { mainError } = this;
    this.policy().onExtraFailure(error, worker);
    // The error may be specific to that worker (a missing method, for example), so wait for one that is merely slow.
    const isFinal = this.loop().classify(error, worker) === 'final';
    if (isFinal && !this.expectsAnswer()) this.loop().onFailure(error, worker, true);
    else if (!this.isRunning() && mainError !== undefined) {
      this.mainError = undefined;
      this.loop().onFailure(mainError, this.worker as RemoteWorker, true);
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
    const { name } = this.method;
    let calls = this.env.methodCalls.get(name);
    if (calls === undefined) {
      calls = new MethodCalls(name);
      this.env.methodCalls.set(name, calls);
    }
    return calls;
  }

  private loop(defaultClass: TrafficClass = 'data'): CallLoop {
    const { env, method, options, startedAtMs } = this;
    const timeoutMs = env.classTimeoutsMs[options?.priority ?? defaultClass];
    this.lazyLoop ??= new CallLoop(env, method, options, startedAtMs, timeoutMs, this);
    return this.lazyLoop;
  }

  private policy(): ExtraAttempts {
    this.lazyPolicy ??= new ExtraAttempts(this.loop());
    return this.lazyPolicy;
  }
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
