export { type BackoffOptions, backoffMs } from '../base/index.js';

export interface RetryBudgetOptions {
  /**
   * The initial and maximum number of tokens, which limits a burst of retries. If it is smaller than the number of
   * in-flight calls at a worker, some of them fail when the worker dies.
   */
  readonly tokensMax: number;
  /**
   * The number of tokens that a successful call adds. In the long run, this is the share of calls that can be retried.
   */
  readonly tokensPerSuccess: number;
}

/**
 * Limits retries to a share of the successful calls, so that retries do not multiply the load of a cluster that is
 * already failing. It is a token bucket, as in the retry throttling of gRPC's proposal A6.
 */
export class RetryBudget {
  readonly tokensMax: number;
  private readonly tokensPerSuccess: number;
  private available: number;

  constructor(options: RetryBudgetOptions) {
    this.tokensMax = options.tokensMax;
    this.tokensPerSuccess = options.tokensPerSuccess;
    this.available = this.tokensMax;
  }

  /** The number of tokens that are left. It may be fractional. */
  get tokens(): number {
    return this.available;
  }

  /** Called after a successful call. */
  deposit(): void {
    if (this.available < this.tokensMax) {
      this.available = Math.min(this.tokensMax, this.available + this.tokensPerSuccess);
    }
  }

  /** Removes a token for one retry. Returns false when there is none; the call is not retried then. */
  withdraw(): boolean {
    if (this.available < 1) return false;
    this.available -= 1;
    return true;
  }
}
