import {
  type AbortSource,
  Attempts,
  type Clock,
  offAbort,
  onAbort,
  type Random,
  type RpcError,
  type Settle,
  type Timer,
} from '../../base/index.js';
import { type CallOptions, isIdempotent, type MethodRef } from '../caller.js';
import { watchSignals } from './call.js';
import type { RetryOptions } from './options.js';

/** What a {@link RetriedCall} needs from its channel. */
export interface RetryHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly retry: RetryOptions;
  /** The calls that are backing off between attempts. */
  readonly backingOff: Set<RetriedCall>;
  /** Makes one attempt. It fails immediately if the call is aborted or timed out, or if the channel is closed. */
  attempt(
    method: MethodRef,
    input: unknown,
    options: CallOptions | undefined,
    deadlineMs: number,
    settle: Settle,
  ): void;
  onRetry(): void;
  /** The call has failed and is not retried. */
  onEnd(): void;
}

export interface RetriedCallRequest {
  readonly method: MethodRef;
  readonly input: unknown;
  readonly options: CallOptions | undefined;
  readonly deadlineMs: number;
  readonly settle: Settle;
}

/**
 * A unary call to one node, which is retried on the same channel while that is safe and may succeed. A `ClusterClient`
 * uses `CallRetries` (`src/client/calls/retries.ts`) instead for calls to workers, because it can retry on another
 * worker.
 */
export class RetriedCall implements Settle {
  private readonly host: RetryHost;
  private readonly request: RetriedCallRequest;
  /** Created at the first failure. */
  private attempts: Attempts | undefined;
  private timer: Timer | undefined;
  private signal: AbortSource | undefined;

  constructor(host: RetryHost, request: RetriedCallRequest) {
    this.host = host;
    this.request = request;
  }

  start(): void {
    const { method, input, options, deadlineMs } = this.request;
    this.host.attempt(method, input, this.attempts?.optionsFor(options) ?? options, deadlineMs, this);
  }

  resolve(value: unknown): void {
    this.host.retry.budget.deposit();
    this.request.settle.resolve(value);
  }

  reject(error: RpcError): void {
    const { clock, random, retry } = this.host;
    const { method, options, deadlineMs } = this.request;
    this.attempts ??= new Attempts(retry, deadlineMs);
    if (this.attempts.resendsAfterHandshake(error)) {
      this.start();
      return;
    }
    this.attempts.failed(error);
    const idempotent = isIdempotent(method, options);
    // Without `waitForReady`, the call fails fast during an outage.
    const pauseMs =
      error.reason === 'NOT_CONNECTED'
        ? undefined
        : this.attempts.retryDelayMs(error, idempotent, clock.nowMs(), random);
    if (pauseMs === undefined) {
      this.request.settle.reject(this.attempts.outcome(error));
      this.host.onEnd();
      return;
    }
    this.host.onRetry();
    this.host.backingOff.add(this);
    this.timer = clock.setTimer(pauseMs, this.retryNow);
    this.signal = watchSignals(options);
    onAbort(this.signal, this.retryNow);
  }

  /** Ends the backoff and makes the next attempt, which fails immediately if the call was aborted meanwhile. */
  readonly retryNow = (): void => {
    this.timer?.cancel();
    offAbort(this.signal, this.retryNow);
    this.host.backingOff.delete(this);
    this.start();
  };
}
