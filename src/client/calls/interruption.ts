import { backoffMs, type RpcError } from '../../base/index.js';
import { watchSignals } from '../../rpc/index.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import { ABSENCE_MS_MAX, type LostWorkers, mayRiskAnother } from './lost-workers.js';
import { type CallPlacement, isStarting, type PlacedCall } from './placement.js';

/**
 * Carries an idempotent call through an interruption of the network. The call waits until its deadline for a worker
 * that it can reach.
 *
 * A request that is written to a dead connection may have been executed for all the client knows, and so uses one of
 * the call's attempts. The other connections may be dead too, and a new one accepts 0-RTT data before anything has
 * arrived. So each further attempt waits until its worker has responded.
 */
export class Interruption {
  private readonly lost: LostWorkers;
  private readonly call: InterruptedCall;
  /** The latest failure, with which the call ends if no worker can be reached. */
  private error: RpcError;
  /** The start of the current round. A worker has to respond after this time. */
  private sinceMs: number;
  /** When a worker that serves the call was last seen in the registry. */
  private servedMs: number;
  private pauses = 0;
  /** Whether the next attempt needs a token that the retry budget did not have. */
  private needsToken = false;
  /** Whether no attempt may follow. The call then waits only to find out whether it has taken down its workers. */
  private isExhausted = false;

  constructor(call: InterruptedCall, error: RpcError, lost: LostWorkers) {
    this.call = call;
    this.error = error;
    this.lost = lost;
    this.sinceMs = call.env.clock.nowMs();
    this.servedMs = this.sinceMs;
  }

  /**
   * Whether {@link onFailure} handles an error. The calls that have waited arrive together, so a worker may reject some.
   */
  handles(error: RpcError): boolean {
    const isRejected = !error.maybeExecuted && (error.reason === 'OVERLOADED' || error.reason === 'DRAINING');
    return isRejected || isUnreachable(error);
  }

  /**
   * Continues after a failed attempt. Only one that may have been executed counts towards `attemptsMax`.
   *
   * @param isRepeated whether the call has failed at that worker before, so that it backs off first
   */
  onFailure(error: RpcError, isRepeated: boolean): void {
    const { env, attempts, placement } = this.call;
    this.error = error;
    this.sinceMs = env.clock.nowMs();
    this.servedMs = this.sinceMs;
    attempts.countOnlyExecuted(error);
    if (attempts.retry(error, true, error.maybeExecuted ? 'free' : 'uncounted') === 'no') {
      this.isExhausted = true;
      this.proceed();
      return;
    }
    this.needsToken = error.maybeExecuted;
    if (placement.countsRetries && !this.needsToken) env.counters.retries += 1;
    if (isRepeated || error.reason === 'OVERLOADED') this.pause();
    else this.proceed();
  }

  /** Continues after the placement has found no worker. */
  onNoWorker(error: RpcError): void {
    const { call } = this;
    const nowMs = call.env.clock.nowMs();
    call.failedAt = undefined;
    if (call.route().workers.length > 0) this.servedMs = nowMs;
    if (nowMs - this.servedMs >= ABSENCE_MS_MAX) call.giveUp(error);
    else this.pause();
  }

  /** Calls `send` when the worker has responded. If it does not, the placement is asked again. */
  whenResponsive(worker: RemoteWorker, send: () => void): void {
    const { call } = this;
    const { clock, workers } = call.env;
    if (worker.hasRespondedSince(this.sinceMs)) {
      send();
      return;
    }
    this.sinceMs = clock.nowMs();
    this.servedMs = this.sinceMs;
    const resume = this.suspend(() => call.placement.release(true));
    workers.probe(worker, (hasResponded) => {
      if (!resume()) return;
      if (hasResponded) return send();
      call.placement.release(true);
      if (call.failedAt?.includes(worker) !== true) call.failedAt = [...(call.failedAt ?? []), worker];
      this.pause(clock.nowMs() - this.sinceMs);
    });
  }

  /** Asks the placement for a worker, unless the guard against poison calls or the retry budget prevents it. */
  private proceed(): void {
    const { call, lost } = this;
    const { budget, clock, counters } = call.env;
    const silent = lost.countSilent();
    const ended = lost.countEnded();
    const isSafe = this.mayRiskAnother(silent);
    if (!this.mayRiskAnother(ended) || (isSafe && this.isExhausted)) {
      this.giveUp(ended);
      return;
    }
    // The budget protects the workers that remain. If all are alive, the retry adds no load to any of them.
    if (isSafe && this.needsToken && budget.tokensMax > 0 && (silent === 0 || budget.withdraw())) {
      this.needsToken = false;
      if (call.placement.countsRetries) counters.retries += 1;
    }
    if (isSafe && !this.needsToken) call.begin();
    else if (ended === silent || budget.tokensMax === 0) this.giveUp(ended);
    else {
      this.sinceMs = clock.nowMs();
      lost.probe();
      this.pause();
    }
  }

  /** @param waitedMs the part of the backoff that has passed already */
  private pause(waitedMs = 0): void {
    const { backoff, clock, interrupted, random } = this.call.env;
    if (this.pauses === 0 && interrupted.count >= interrupted.countMax) {
      this.call.giveUp(this.explained(`${interrupted.count} calls already wait for a connection (rpc.queuedCallsMax)`));
      return;
    }
    const pauseMs = Math.max(
      this.error.retryAfterMs ?? 0,
      backoffMs(backoff, this.pauses++, random.float()) - waitedMs,
    );
    const timer = clock.setTimer(pauseMs, () => resume() && this.proceed());
    const resume = this.suspend(() => timer.cancel());
  }

  /**
   * Starts a wait, which the call's deadline, its signal or the closing of the client may end; `onEnd` is called then.
   * Returns a function that ends the wait, and returns whether the call is still running.
   */
  private suspend(onEnd: () => void): () => boolean {
    const { env, attempts, options } = this.call;
    let isRunning = true;
    env.interrupted.count += 1;
    const timeoutError = (): RpcError => this.explained('no worker could be reached before the deadline');
    const stop = env.waiting.watch(attempts, watchSignals(options), timeoutError, (error) => {
      isRunning = false;
      env.interrupted.count -= 1;
      onEnd();
      if (error.reason === this.error.reason) this.giveUp(this.lost.countUnregistered(), error);
      else this.call.giveUp(error);
    });
    return () => {
      stop?.();
      if (isRunning) env.interrupted.count -= 1;
      return isRunning;
    };
  }

  /** Fails the call. It is not retryable if it may have taken down too many workers. */
  private giveUp(lostCount: number, otherwise = this.error): void {
    const { call } = this;
    if (!this.mayRiskAnother(lostCount)) {
      call.giveUp(this.lost.finalError(this.error));
      return;
    }
    const isOverBudget = this.needsToken && call.env.budget.tokens < 1;
    if (isOverBudget && call.placement.countsRetries) call.env.counters.retriesDenied += 1;
    call.giveUp(otherwise);
  }

  private mayRiskAnother(lostCount: number): boolean {
    return mayRiskAnother(lostCount, this.call.route());
  }

  private explained(why: string): RpcError {
    return this.error.copy({}, `${this.error.message}; ${why}`);
  }
}

/** Whether an attempt has failed because its connection broke or could not be made, or its worker is still restarting. */
export function isUnreachable(error: RpcError): boolean {
  const { reason } = error;
  return reason === 'CONNECTION_LOST' || reason === 'NOT_CONNECTED' || reason === 'CONNECT_FAILED' || isStarting(error);
}

interface InterruptedCall extends Omit<PlacedCall, 'failedAt'> {
  readonly placement: CallPlacement;
  failedAt: RemoteWorker[] | undefined;
}
