import type { Clock } from '../base/index.js';

/** A token bucket that admits `perSecond` operations per second, with a burst of the same size. */
export class RateLimiter {
  private readonly clock: Clock;
  private readonly perSecond: number;
  private tokens: number;
  private atMs: number;

  constructor(clock: Clock, perSecond: number) {
    this.clock = clock;
    this.perSecond = perSecond;
    this.tokens = perSecond;
    this.atMs = clock.nowMs();
  }

  /** @param cost how many operations this one counts for. It may exceed what is left, and later ones then wait longer. */
  admit(cost = 1): boolean {
    const nowMs = this.clock.nowMs();
    this.tokens = Math.min(this.perSecond, this.tokens + ((nowMs - this.atMs) * this.perSecond) / 1_000);
    this.atMs = nowMs;
    if (this.tokens < 1) return false;
    this.tokens -= cost;
    return true;
  }
}
