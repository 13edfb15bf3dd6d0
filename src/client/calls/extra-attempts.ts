import type { RpcError } from '../../base/index.js';
import { isIdempotent } from '../../rpc/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { CallLoop } from './call-loop.js';
import { mayRiskAnother } from './lost-workers.js';
import { causedNoLoad } from './retry-rules.js';

export type ExtraKind = 'rescues' | 'hedges';

/** Decides whether a unary call may be sent to another worker before its attempt has failed, and to which. */
export class ExtraAttempts {
  private readonly loop: CallLoop;
  /** Until then, no worker at which the call has failed gets an extra attempt. */
  private avoidFailedUntilMs = 0;

  constructor(loop: CallLoop) {
    this.loop = loop;
  }

  /**
   * Whether an extra attempt may be sent because the current ones are unresponsive or slow. It may not if the call is not
   * idempotent or has no attempts left, the picker allows none, or the retry budget is exhausted.
   *
   * @param running the workers of the running attempts
   */
  allows(running: readonly RemoteWorker[], why: ExtraKind): boolean {
    const { env, method, options, attempts, lost, picker } = this.loop;
    if (!isIdempotent(method, options) || !attempts.hasLeft || env.budget.tokens < 1) return false;
    // A worker that is busy with this method may be computing the answer.
    if (why === 'rescues' && running.some(({ busyWith }) => busyWith?.includes(method.name))) return false;
    const atRisk = lost?.countSilent(running) ?? running.length;
    return mayRiskAnother(atRisk, this.loop.route()) && picker.allowsExtraAttempt();
  }

  /** Counts an attempt that {@link allows} has allowed. */
  count(why: ExtraKind): void {
    const { env, attempts } = this.loop;
    env.budget.withdraw();
    attempts.countExtra(1);
    env.counters[why] += 1;
  }

  /** Picks a healthy worker that is not overloaded. */
  pick(running: readonly RemoteWorker[]): RemoteWorker | undefined {
    const { env, options, failedAt } = this.loop;
    const nowMs = env.clock.nowMs();
    const route = this.loop.route();
    const extra = env.router.pickAlive(route, options, [...running, ...(failedAt ?? [])], nowMs);
    if (extra !== undefined || failedAt === undefined || nowMs < this.avoidFailedUntilMs) return extra;
    return env.router.pickAlive(route, options, running, nowMs);
  }

  /**
   * Picks a worker that could take the call without a handshake. If there is none, the client connects to one, but only to
   * one at a time, because all its handshakes may be slow.
   */
  pickConnected(current: RemoteWorker): RemoteWorker | undefined {
    const { env, options, picker, failedAt } = this.loop;
    if (picker.isGranted || !picker.allowsExtraAttempt()) return undefined;
    const connected =
      options?.hashKey === undefined ? env.router.pickConnected(this.loop.route(), failedAt) : undefined;
    const other = connected ?? this.pick([current]);
    if (other === undefined || other.isConnected) return other;
    if (other.connection === 'idle' && !env.workers.connections.isDialing) env.workers.connect(other);
    return undefined;
  }

  /** An attempt has failed while others are running, so nothing is decided yet. */
  onFailure(error: RpcError, worker: RemoteWorker): void {
    const { env, attempts } = this.loop;
    this.loop.recordEarly(error, worker);
    const nowMs = env.clock.nowMs();
    const pauseMs = attempts.pauseMs(error, nowMs, env.random.float()) ?? Number.POSITIVE_INFINITY;
    this.avoidFailedUntilMs = Math.max(this.avoidFailedUntilMs, nowMs + pauseMs);
  }

  /** Like {@link onFailure}, for an attempt that {@link count} has counted. */
  onExtraFailure(error: RpcError, worker: RemoteWorker): void {
    const failure = this.loop.classify(error, worker);
    // A starting worker stays usable, so uncounted rescues would return to it until the retry budget is empty.
    if (failure === 'noSlot' || (causedNoLoad(failure) && failure !== 'starting')) this.loop.attempts.countExtra(-1);
    this.onFailure(error, worker);
  }
}
