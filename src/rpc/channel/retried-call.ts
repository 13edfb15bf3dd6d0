import { Attempts, type Clock, type Random, type RpcError, type Settle, type Wait } from '../../base/index.js';
import { isIdempotent } from '../caller.js';
import { releaseCapture } from '../messages/encoding.js';
import { isQueueTimeout } from '../overload/errors.js';
import { QueueBudget } from '../queue-budget.js';
import { type UnaryRequest, watchSignals } from './call.js';
import type { RetryOptions } from './options.js';

/** What a {@link RetriedCall} needs from its channel. */
export interface RetryHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly retry: RetryOptions;
  /** The calls that are backing off between attempts. */
  readonly backingOff: Map<RetriedCall, Wait>;
  /** Makes one attempt. It fails immediately if the call is aborted or timed out, or if the channel is closed. */
  attempt(request: UnaryRequest): void;
  onRetry(): void;
  /** The call has failed and is not retried. */
  onEnd(): void;
}

/**
 * A unary call to one node, which is retried on the same channel while that is safe and may succeed. A `ClusterClient`
 * uses `CallLoop` (`src/client/calls/call-loop.ts`) instead for calls to workers, because it can retry on another
 * worker.
 */
export class RetriedCall implements Settle {
  private readonly host: RetryHost;
  private request: UnaryRequest;
  /** Created at the first failure. */
  private attempts: Attempts | undefined;

  /** @param request its input is a result of `beginCapture`, which the call releases */
  constructor(host: RetryHost, request: UnaryRequest) {
    this.host = host;
    this.request = request;
  }

  start(): void {
    const { method, input, options, deadlineMs } = this.request;
    const attemptOptions = this.attempts?.optionsFor(options) ?? options;
    this.host.attempt({ method, input, options: attemptOptions, deadlineMs, settle: this });
  }

  resolve(value: unknown): void {
    this.host.retry.budget.deposit();
    releaseCapture(this.request.input);
    this.request.settle.resolve(value);
  }

  reject(error: RpcError): void {
    const { clock, random, retry, backingOff } = this.host;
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
      error.reason === 'NOT_CONNECTED' || error.reason === options?.expectedReason || isQueueTimeout(error)
        ? undefined
        : this.attempts.retryDelayMs(error, idempotent, clock.nowMs(), random);
    if (pauseMs === undefined) {
      this.giveUp(this.attempts.outcome(error));
      return;
    }
    this.host.onRetry();
    if (error.maybeExecuted && options?.queueBudget !== undefined) {
      this.request = { ...this.request, options: { ...options, queueBudget: QueueBudget.UNLIMITED } };
    }
    const limit = this.request.options?.queueBudget;
    const pause = { pauseMs, limit, signal: watchSignals(options), timeoutError: () => error };
    const wait = this.attempts.wait(clock, pause, (finalError) => {
      backingOff.delete(this);
      if (finalError === undefined) this.start();
      else this.giveUp(finalError);
    });
    if (wait !== undefined) backingOff.set(this, wait);
  }

  private giveUp(error: RpcError): void {
    releaseCapture(this.request.input);
    this.request.settle.reject(error);
    this.host.onEnd();
  }
}
