import { eitherSignal, type FlotillaError, RpcError, rejectAtCaller, type Settle } from '../../base/index.js';
import {
  type ClusterCallOptions,
  isSmallMessage,
  LANE_PAYLOAD_MAX,
  MethodCalls,
  type MethodRef,
  releaseCapture,
} from '../../rpc/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { RemoteWorker, UnaryAttempt } from '../workers/remote-worker.js';
import { type AttemptHandler, CallLoop, pickFirst, queueTimeoutOf } from './call-loop.js';
import type { CallEnvironment } from './environment.js';
import { ExtraAttempts } from './extra-attempts.js';
import { recordFailure, recordSuccess } from './outcomes.js';

/**
 * One unary call of a cluster client. It sends the main attempt, which is usually the only one. On the happy path, a call
 * allocates only this object and its promise.
 */
export class ClusterCall implements Settle, UnaryAttempt, AttemptHandler {
  listIndex = -1;
  /** A result of `beginCapture`, which the call releases. */
  readonly input: unknown;
  /** Where the main attempt is running, if it is. */
  worker: RemoteWorker | undefined = undefined;
  isSettled = false;
  private readonly env: CallEnvironment;
  private readonly method: MethodRef;
  private options: ClusterCallOptions | undefined;
  /** Resolves the promise of the call, with its value or with a promise that rejects. */
  private settleWith: (result: unknown) => void = ignore;
  private readonly startedAtMs: number;
  private lazyLoop: CallLoop | undefined = undefined;
  private lazyExtras: ExtraAttempts | undefined = undefined;
  private stopHedging: (() => void) | undefined = undefined;

  constructor(env: CallEnvironment, method: MethodRef, input: unknown, options: ClusterCallOptions | undefined) {
    this.env = env;
    this.method = method;
    this.input = input;
    this.options = options;
    this.startedAtMs = env.clock.nowMs();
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
    const worker = this.endAttempt();
    this.lazyLoop?.picker.onEnd(worker, undefined);
    recordSuccess(this.env, this.method, worker);
    this.succeed(value, worker);
  }

  /** The main attempt has failed. */
  reject(error: RpcError): void {
    const worker = this.endAttempt();
    const loop = this.loop();
    loop.picker.onEnd(worker, error);
    recordFailure(this.env, this.method, worker, error, loop.picker);
    if (!this.isSettled && this.lazyExtras?.onMainFailure(error, worker) !== false) loop.onFailure(error, worker, true);
  }

  attempt(worker: RemoteWorker): void {
    this.send(worker, this.loop().attemptOptions('main'));
  }

  giveUp(error: RpcError | FlotillaError): void {
    const isRunning = this.worker !== undefined || (this.lazyExtras?.workers.length ?? 0) > 0;
    this.fail(isRunning && error instanceof RpcError ? error.asMaybeExecuted() : error);
  }

  rescue(): void {
    this.extras().rescue();
  }

  /** Moves the call from a worker whose handshake is overdue to a connected one. It was not sent, so this is no retry. */
  moveIfUnsent(): boolean {
    if (this.worker === undefined || this.isSettled || this.extras().workers.length > 0) return true;
    // A `hashKey` keeps its worker during the handshakes with which a new client warms up.
    if (this.options?.hashKey !== undefined && !this.worker.isDialOverdue) return true;
    const other = this.extras().pickConnected();
    if (other === undefined || this.worker.channel.withdraw?.(this) !== true) return false;
    this.endAttempt().countEnd();
    this.loop().send(other);
    return true;
  }

  succeed(value: unknown, { succeededMs }: RemoteWorker): void {
    if (this.isSettled) return;
    this.isSettled = true;
    this.statistics().succeeded(this.options?.priority ?? 'data', succeededMs - this.startedAtMs);
    this.end(value);
  }

  private sendFirst(): void {
    const { env, options } = this;
    let worker: RemoteWorker | undefined;
    try {
      if (!env.closed) worker = pickFirst(env, this.method, options);
    } catch (error) {
      this.fail(error);
      return;
    }
    if (worker === undefined) this.loop().start();
    else if (this.maySkipLoop(worker)) this.send(worker, options);
    // The channel would have given a large input the timeout of its traffic class.
    else this.loop(isSmallMessage(this.input, LANE_PAYLOAD_MAX) ? 'data' : 'bulk').start(worker);
  }

  /** The loop pings a quiet worker first, and keeps the budget of `queueTimeoutMs`. */
  private maySkipLoop(worker: RemoteWorker): boolean {
    const { env, method, options } = this;
    if (worker.callsAwaitingPing > 0 || env.workers.isQuiet(worker, this.startedAtMs)) return false;
    return queueTimeoutOf(method, options, worker.hasQueueTimeouts ? env.router : undefined) === undefined;
  }

  /** See "The Tail at Scale", Dean and Barroso 2013. The slower attempt is cancelled once the call has its result. */
  private startHedge(options: ClusterCallOptions, afterMs: number): void {
    const slower = new AbortController();
    const timer = this.env.clock.setTimer(afterMs, () => this.extras().hedge());
    this.options = { ...options, ownerSignal: eitherSignal(options.ownerSignal, slower.signal) };
    this.stopHedging = () => {
      timer.cancel();
      slower.abort();
    };
  }

  private send(worker: RemoteWorker, options: ClusterCallOptions | undefined): void {
    this.worker = worker;
    worker.countStart();
    worker.addCall(this);
    worker.channel.begin(this.method, this.input, options, this);
  }

  private endAttempt(): RemoteWorker {
    const worker = this.worker as RemoteWorker;
    this.worker = undefined;
    worker.removeCall(this);
    return worker;
  }

  private fail(error: unknown): void {
    this.isSettled = true;
    const durationMs = this.env.clock.nowMs() - this.startedAtMs;
    this.statistics().failed(this.options?.priority ?? 'data', RpcError.from(error), durationMs);
    this.end(rejectAtCaller(error));
  }

  private end(result: unknown): void {
    this.stopHedging?.();
    // An attempt that outlives the call may yet send the input, so its memory is then left to the garbage collector.
    if (this.worker === undefined && this.lazyExtras === undefined) releaseCapture(this.input);
    this.settleWith(result);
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

  private extras(): ExtraAttempts {
    this.lazyExtras ??= new ExtraAttempts(this, this.loop());
    return this.lazyExtras;
  }
}

function ignore(): void {}
