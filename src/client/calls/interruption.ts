import { backoffMs, type RpcError } from '../../base/index.js';
import type { WorkerRoute } from '../balancing/route.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { ABSENCE_MS_MAX, type LostWorkers } from './lost-workers.js';
import type { CallView, Step } from './pickers/picker.js';
import { classify, type InterruptedRule, isUnreachable } from './retry-rules.js';

/**
 * Tells an idempotent call how to get through an interruption of the network. The call waits until its deadline for a worker
 * that it can reach. Like a picker, this class only answers.
 */
export class Interruption {
  /** A worker has to respond after this time before it gets the call, because its connection may have been lost too. */
  sinceMs: number;
  private readonly call: CallView;
  private readonly lost: LostWorkers;
  /** Why the call waits, and so the error with which it ends. */
  private cause: RpcError;
  /** When a worker that serves the call was last seen in the registry. */
  private servedMs: number;
  private pauses = 0;
  /** Why the next attempt needs a token that it has not got yet: the last one was lost, or rejected at a limit. */
  private needsToken: 'lost' | 'rejected' | undefined = undefined;
  /** When a worker first rejected the call at a limit, and until when the call waits for a token after the last rejection. */
  private firstRejectedMs: number | undefined = undefined;
  private tokenWaitEndMs = 0;
  /** Whether no attempt may follow. The call then waits only to find out whether it has taken down its workers. */
  private isExhausted = false;

  constructor(call: CallView, cause: RpcError, lost: LostWorkers) {
    this.call = call;
    this.cause = cause;
    this.lost = lost;
    this.sinceMs = call.env.clock.nowMs();
    this.servedMs = this.sinceMs;
  }

  /**
   * Applies the rule for a failed attempt. Returns `undefined` if the call may pick immediately.
   *
   * @param isRepeated whether the call has failed at that worker before
   */
  onFailure(error: RpcError, rule: InterruptedRule, isRepeated: boolean): Step | undefined {
    const { attempts } = this.call;
    this.cause = error;
    this.restart();
    attempts.countOnlyExecuted(error);
    this.isExhausted = attempts.retry(error, true, error.maybeExecuted ? 'free' : 'uncounted') === 'no';
    if (this.isExhausted) return undefined;
    if (!rule.needsToken) this.call.count('retries');
    else if (error.maybeExecuted) this.needsToken = 'lost';
    else this.awaitToken();
    return isRepeated || rule.next === 'backOff' ? this.pause() : undefined;
  }

  /** No worker can be picked, or none at which the call has not just failed. */
  onNoWorker(error: RpcError, { workers }: WorkerRoute<RemoteWorker>): Step {
    const nowMs = this.call.env.clock.nowMs();
    // A lost connection explains why no worker is left, but not why those that are there take no calls.
    const areUnreachable = isUnreachable(classify(this.cause)) && workers.every(({ unready }) => unready === undefined);
    if (!areUnreachable && this.call.failedAt === undefined) this.cause = error;
    if (workers.length > 0) this.servedMs = nowMs;
    return nowMs - this.servedMs >= ABSENCE_MS_MAX ? error : this.pause();
  }

  /** The worker that was picked has not responded. */
  onSilence(error: RpcError): Step {
    if (!isUnreachable(classify(this.cause))) this.cause = error;
    return this.pause(this.call.env.clock.nowMs() - this.sinceMs);
  }

  /** Begins a new round, in which a worker has to respond. */
  restart(): void {
    this.sinceMs = this.call.env.clock.nowMs();
    this.servedMs = this.sinceMs;
  }

  /** Returns `undefined` if the call may pick a worker. The guard against poison calls or the retry budget can prevent that. */
  check(): Step | undefined {
    const { call, lost } = this;
    const { budget, clock } = call.env;
    const silent = lost.countSilent();
    const ended = lost.countEnded();
    const isSafe = lost.mayRiskAnother(silent);
    if (!lost.mayRiskAnother(ended) || (isSafe && this.isExhausted)) return this.finalError(ended);
    if (isSafe && this.needsToken !== undefined && this.getsToken(silent)) {
      this.needsToken = undefined;
      call.count('retries');
    }
    if (isSafe && this.needsToken !== 'lost') return this.needsToken === undefined ? undefined : this.pause();
    if (ended === silent || budget.tokensMax === 0) return this.finalError(ended);
    this.sinceMs = clock.nowMs();
    lost.probe();
    return this.pause();
  }

  /** @param waitedMs the part of the backoff that has passed already */
  private pause(waitedMs = 0): Step {
    const { backoff, interrupted, random } = this.call.env;
    if (this.pauses === 0 && interrupted.count >= interrupted.countMax) {
      return this.explained(`${interrupted.count} calls already wait for a connection (rpc.queuedCallsMax)`);
    }
    const leftMs = backoffMs(backoff, this.pauses++, random.float()) - waitedMs;
    return { pauseMs: Math.max(this.cause.retryAfterMs ?? 0, leftMs), explain: () => this.timeoutError() };
  }

  timeoutError(): RpcError {
    const error = this.explained('no worker could be reached before the deadline');
    return this.finalError(this.lost.countUnregistered(), error);
  }

  /**
   * Only successes earn tokens, so the calls that resume together after an outage could all wait for each other. The wait
   * therefore lasts at most as long as the call has been rejected so far, which doubles the intervals between its attempts.
   */
  private awaitToken(): void {
    const nowMs = this.call.env.clock.nowMs();
    this.needsToken = 'rejected';
    this.firstRejectedMs ??= nowMs;
    this.tokenWaitEndMs = nowMs + (nowMs - this.firstRejectedMs);
  }

  /** Takes a token, or finds that the call may do without. */
  private getsToken(silentCount: number): boolean {
    const { budget, clock } = this.call.env;
    if (this.needsToken === 'rejected') return budget.withdraw() || clock.nowMs() >= this.tokenWaitEndMs;
    // The budget protects the workers that remain. If all are alive, the retry adds no load to any of them.
    return budget.tokensMax > 0 && (silentCount === 0 || budget.withdraw());
  }

  /** The error is not retryable if the call may have taken down too many workers. */
  private finalError(lostCount: number, otherwise = this.cause): RpcError {
    if (!this.lost.mayRiskAnother(lostCount)) return this.lost.finalError(this.cause);
    if (this.needsToken !== undefined && this.call.env.budget.tokens < 1) this.call.count('retriesDenied');
    return otherwise;
  }

  private explained(why: string): RpcError {
    return this.cause.copy({}, `${this.cause.message}; ${why}`);
  }
}
