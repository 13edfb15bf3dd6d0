/** A rate limiter. It starts full, and gains `perSecond` tokens per second, up to `burst`. */
export class TokenBucket {
  /** As of the last {@link refill}. Negative after an overdraft. */
  tokens: number;
  private readonly perSecond: number;
  private readonly burst: number;
  private refilledMs = Number.NEGATIVE_INFINITY;

  constructor(perSecond: number, burst: number = perSecond) {
    this.perSecond = perSecond;
    this.burst = burst;
    this.tokens = burst;
  }

  /** Adds the tokens accrued since the last call, and returns whether there is at least one. */
  refill(nowMs: number): boolean {
    this.tokens = Math.min(this.burst, this.tokens + ((nowMs - this.refilledMs) * this.perSecond) / 1_000);
    this.refilledMs = nowMs;
    return this.tokens >= 1;
  }

  /** Takes `cost` tokens if there is at least one. It may exceed what is left, and later callers then wait longer. */
  take(nowMs: number, cost = 1): boolean {
    if (!this.refill(nowMs)) return false;
    this.tokens -= cost;
    return true;
  }
}
