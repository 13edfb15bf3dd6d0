import type { RpcError, Settle } from '../../base/index.js';
import { isIdempotent } from '../../rpc/index.js';
import type { RemoteWorker, UnaryAttempt } from '../workers/remote-worker.js';
import type { CallLoop } from './call-loop.js';
import { LostWorkers } from './lost-workers.js';
import { recordFailure, recordSuccess } from './outcomes.js';
import { classify, type Failure } from './retry-rules.js';

/**
 * The attempts of a unary call that run alongside its main one, at other workers: a hedge when the hedging delay has passed,
 * and a rescue when the workers of all running attempts are unresponsive. The first result wins.
 */
export class ExtraAttempts {
  /** The workers of the extra attempts that are running. */
  workers: readonly RemoteWorker[] = [];
  private readonly call: MainAttempt;
  private readonly loop: CallLoop;
  /** The failure of a main attempt that has ended while an extra attempt was running. */
  private mainFailure: { readonly error: RpcError; readonly worker: RemoteWorker } | undefined = undefined;
  /** Until then, no worker at which the call has failed gets an extra attempt. */
  private avoidFailedUntilMs = 0;
  /** Whether a rescue waits for its worker to respond. */
  private isProbing = false;

  constructor(call: MainAttempt, loop: CallLoop) {
    this.call = call;
    this.loop = loop;
  }

  hedge(): void {
    const other = this.workers.length === 0 && this.allows('hedges') ? this.pick() : undefined;
    if (other !== undefined) this.send(other, 'hedges');
  }

  /** The other worker has to respond first: if this client is cut off from all of them, the attempt is needed later. */
  rescue(): void {
    const other = this.isProbing || this.expectsAnswer() || !this.allows('rescues') ? undefined : this.pick();
    if (other === undefined) return;
    this.isProbing = true;
    this.loop.env.workers.probe(other, (hasResponded) => {
      this.isProbing = false;
      if (hasResponded && !this.expectsAnswer() && this.allows('rescues')) this.send(other, 'rescues');
    });
  }

  /** Returns whether the loop may decide what follows, because the call need not wait for an extra attempt. */
  onMainFailure(error: RpcError, worker: RemoteWorker): boolean {
    if (this.workers.length === 0 || classify(this.loop.errorOf(error, worker)) === 'final') return true;
    this.record(error, worker);
    this.mainFailure = { error, worker };
    return false;
  }

  /**
   * Picks a worker that could take the call without a handshake. If there is none, the client connects to one, but only to
   * one at a time, because all its handshakes may be slow.
   */
  pickConnected(): RemoteWorker | undefined {
    const { env, options, picker, failedAt } = this.loop;
    if (picker.isGranted || !picker.allowsExtraAttempt()) return undefined;
    const route = this.loop.route();
    const other =
      (options?.hashKey === undefined ? env.router.pickConnected(route, failedAt) : undefined) ?? this.pick();
    if (other === undefined || other.isConnected) return other;
    if (other.connection === 'idle' && !env.workers.connections.isDialing) env.workers.connect(other);
    return undefined;
  }

  private running(): readonly RemoteWorker[] {
    return this.call.worker === undefined ? this.workers : [this.call.worker, ...this.workers];
  }

  private expectsAnswer(): boolean {
    return this.running().some(({ standing }) => standing.responds);
  }

  private allows(why: ExtraKind): boolean {
    const { env, method, options, attempts, lost = new LostWorkers(this.loop), picker } = this.loop;
    const running = this.running();
    // Once all attempts have failed, the loop decides when and where the next one is sent.
    if (this.call.isSettled || env.closed || running.length === 0) return false;
    if (!isIdempotent(method, options) || !attempts.hasLeft || env.budget.tokens < 1) return false;
    // A worker that is busy with this method may be computing the answer.
    if (why === 'rescues' && running.some(({ busyWith }) => busyWith?.includes(method.name))) return false;
    return lost.mayRiskAnother(lost.countSilent(running)) && picker.allowsExtraAttempt();
  }

  /** Picks a healthy worker that is not overloaded. */
  private pick(): RemoteWorker | undefined {
    const { env, options, failedAt } = this.loop;
    const nowMs = env.clock.nowMs();
    const route = this.loop.route();
    const extra = env.router.pickAlive(route, options, [...this.running(), ...(failedAt ?? [])], nowMs);
    if (extra !== undefined || failedAt === undefined || nowMs < this.avoidFailedUntilMs) return extra;
    return env.router.pickAlive(route, options, this.running(), nowMs);
  }

  private send(worker: RemoteWorker, why: ExtraKind): void {
    const { call, loop } = this;
    const { env } = loop;
    env.budget.withdraw();
    loop.attempts.countExtra(1);
    env.counters[why] += 1;
    const end = (): void => {
      worker.removeCall(attempt);
      this.workers = this.workers.filter((other) => other !== worker);
    };
    const attempt: UnaryAttempt & Settle = {
      listIndex: -1,
      rescue: () => this.rescue(),
      resolve: (value) => {
        end();
        recordSuccess(env, loop.method, worker);
        call.succeed(value, worker);
      },
      reject: (error) => {
        end();
        recordFailure(env, loop.method, worker, error, loop.picker);
        if (!call.isSettled) this.onFailure(error, worker);
      },
    };
    this.workers = [...this.workers, worker];
    worker.countStart();
    worker.addCall(attempt);
    worker.channel.begin(loop.method, loop.input, loop.attemptOptions('extra'), attempt);
  }

  private onFailure(error: RpcError, worker: RemoteWorker): void {
    const { loop, mainFailure } = this;
    const failure = classify(loop.errorOf(error, worker));
    if (UNCOUNTED.includes(failure)) loop.attempts.countExtra(-1);
    this.record(error, worker);
    // The error may be specific to that worker (a missing method, for example), so wait for one that is merely slow.
    if (failure === 'final' && !this.expectsAnswer()) loop.onFailure(error, worker, true, true);
    else if (this.running().length === 0 && mainFailure !== undefined) {
      this.mainFailure = undefined;
      loop.onFailure(mainFailure.error, mainFailure.worker, true, true);
    }
  }

  private record(error: RpcError, worker: RemoteWorker): void {
    const { env, attempts } = this.loop;
    this.loop.record(this.loop.errorOf(error, worker), worker);
    const nowMs = env.clock.nowMs();
    const pauseMs = attempts.pauseMs(error, nowMs, env.random.float()) ?? Number.POSITIVE_INFINITY;
    this.avoidFailedUntilMs = Math.max(this.avoidFailedUntilMs, nowMs + pauseMs);
  }
}

/** These put no load on a worker. Nor does `starting`, but rescues would return to that worker until the budget is empty. */
const UNCOUNTED: readonly Failure[] = ['notSent', 'draining', 'unready', 'noCallId', 'noStream', 'noSlot'];

type ExtraKind = 'rescues' | 'hedges';

interface MainAttempt {
  /** Where the main attempt is running, if it is. */
  readonly worker: RemoteWorker | undefined;
  readonly isSettled: boolean;
  succeed(value: unknown, worker: RemoteWorker): void;
}
