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
import type { CallOptions, MethodRef } from '../caller.js';
import { watchSignals } from './call.js';
import type { RetryOptions } from './options.js';

/** What a {@link RetriedCall} needs from its channel. */
export interface RetryHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly retry: RetryOptions;
  /** The calls that are backing off between attempts. */
  readonly pausing: Set<RetriedCall>;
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
  private options: CallOptions | undefined;
  /** Created at the first failure. */
  private attempts: Attempts | undefined;
  private waitedForHandshake = false;
  private timer: Timer | undefined;
  private signal: AbortSource | undefined;

  constructor(host: RetryHost, request: RetriedCallRequest) {
    this.host = host;
    this.request = request;
    this.options = request.options;
  }

  start(): void {
    const { method, input, deadlineMs } = this.request;
    this.host.attempt(method, input, this.options, deadlineMs, this);
  }

  resolve(value: unknown): void {
    this.host.retry.budget.deposit();
    this.request.settle.resolve(value);
  }

  reject(error: RpcError): void {
    if (error.reason === 'EARLY_DATA_REFUSED' && !this.waitedForHandshake) {
      // The server does not regard the method as idempotent, so the call waits for the handshake.
      this.waitedForHandshake = true;
      this.options = { ...this.options, idempotent: false };
      this.start();
      return;
    }
    this.attempts ??= new Attempts(this.host.retry, this.request.deadlineMs);
    this.attempts.failed(error);
    const pauseMs = this.pauseMs(this.attempts, error);
    if (pauseMs === undefined) {
      this.request.settle.reject(this.attempts.outcome(error));
      this.host.onEnd();
      return;
    }
    this.host.onRetry();
    this.host.pausing.add(this);
    this.timer = this.host.clock.setTimer(pauseMs, this.again);
    this.signal = watchSignals(this.options);
    onAbort(this.signal, this.again);
  }

  /** Ends the backoff and makes the next attempt, which fails immediately if the call was aborted meanwhile. */
  readonly again = (): void => {
    this.timer?.cancel();
    offAbort(this.signal, this.again);
    this.host.pausing.delete(this);
    this.start();
  };

  /** The delay before the next attempt; `undefined` if the call is not retried. */
  private pauseMs(attempts: Attempts, error: RpcError): number | undefined {
    const { clock, random } = this.host;
    const { method, options } = this.request;
    const idempotent = options?.idempotent ?? method.definition.idempotent ?? false;
    // Without `waitForReady`, the call fails fast during an outage.
    if (error.reason === 'NOT_CONNECTED' || attempts.retry(error, idempotent) !== 'yes') return undefined;
    return attempts.pauseMs(error, clock.nowMs(), random.float());
  }
}
