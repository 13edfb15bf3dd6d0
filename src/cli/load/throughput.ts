import { HICCUP_MS, type RunCall, TIMER_JITTER_MS } from './run-load.js';

/**
 * Measures the successful calls per second. Dividing all of them by the length of the load would credit an overloaded
 * service with its backlog, and dividing by the time until the last reply would let one slow call decide. So the result
 * is the highest average from the end of the warm-up to any reply, over a period that is at least as long as the load.
 */
export class Throughput {
  perSecond = 0;
  /** The period over which {@link perSecond} is the average. */
  periodMs = 0;
  private readonly warmupMs: number;
  private readonly ratePerSecond: number | undefined;
  private loadMs: number | undefined;
  private ended = 0;
  private successes = 0;
  private firstSuccess: RunCall | undefined;
  private lastSuccessMs = 0;
  /** The start of the period. It precedes the end of the warm-up by as much as the work of its first reply does. */
  private fromMs = 0;
  /** Successes that were due after the warm-up. */
  private dueSuccesses = 0;
  private lagSumMs = 0;
  /** The last time during an open loop at which the replies lagged behind the schedule no more than on average. */
  private keptUpMs = Number.NEGATIVE_INFINITY;

  /** @param ratePerSecond that of an open loop */
  constructor(warmupMs: number, ratePerSecond: number | undefined) {
    this.warmupMs = warmupMs;
    this.ratePerSecond = ratePerSecond;
  }

  /** Takes the calls in the order in which they end, including those of the warm-up. */
  add(call: RunCall): void {
    const { startMs, endMs, outcome } = call;
    this.ended += 1;
    if (this.ratePerSecond !== undefined && this.loadMs === undefined) {
      const lagMs = endMs - (1_000 * this.ended) / this.ratePerSecond;
      this.lagSumMs += lagMs;
      if (lagMs <= this.lagSumMs / this.ended + TIMER_JITTER_MS) this.keptUpMs = endMs;
    }
    if (outcome !== 'successful') return;
    if (call.dueMs >= this.warmupMs) this.dueSuccesses += 1;
    this.firstSuccess ??= call;
    if (endMs >= this.warmupMs) {
      if (this.successes === 0) this.fromMs = Math.min(this.warmupMs, Math.max(this.lastSuccessMs, startMs));
      this.successes += 1;
    }
    this.lastSuccessMs = endMs;
    if (this.loadMs !== undefined) this.update(this.loadMs);
  }

  /** Sets the length of the load after the warm-up, as soon as that is known. Only the first call has an effect. */
  setLoad(loadMs: number): void {
    if (this.loadMs !== undefined) return;
    this.loadMs = loadMs;
    this.update(loadMs);
  }

  private update(loadMs: number): void {
    // The last replies always arrive after the load. They do not lengthen the period unless a backlog was growing.
    const hasKeptUp = this.keptUpMs >= Math.max(this.warmupMs + loadMs / 2, this.lastSuccessMs - HICCUP_MS);
    if (hasKeptUp) this.raise(this.dueSuccesses, loadMs);
    this.raise(this.successes, Math.max(loadMs, this.lastSuccessMs - this.fromMs - this.rampMs(loadMs)));
  }

  private raise(successes: number, periodMs: number): void {
    const average = (1_000 * successes) / Math.max(periodMs, Number.MIN_VALUE);
    // The backlog of a warm-up could lift an open loop above its rate.
    const perSecond = Math.min(average, this.ratePerSecond ?? Number.POSITIVE_INFINITY);
    if (perSecond <= this.perSecond && this.periodMs > 0) return;
    this.perSecond = perSecond;
    this.periodMs = periodMs;
  }

  /**
   * In an open loop, the replies of a service that keeps up span the load, but begin one latency later. That time is not
   * part of the period. It is deducted only as far as the service has kept up: an overloaded one has ended few of the
   * calls, and one that has stalled replies in a burst.
   */
  private rampMs(loadMs: number): number {
    const { ratePerSecond, warmupMs, firstSuccess } = this;
    if (ratePerSecond === undefined || firstSuccess === undefined || firstSuccess.endMs <= warmupMs) return 0;
    const intervalMs = 1_000 / ratePerSecond;
    const offeredMs = warmupMs + loadMs;
    const repliesMs = this.lastSuccessMs - firstSuccess.endMs + intervalMs;
    const share = Math.min(1, (this.ended * intervalMs) / offeredMs, repliesMs / offeredMs);
    return share * (firstSuccess.endMs - firstSuccess.startMs);
  }
}
