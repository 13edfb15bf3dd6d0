/**
 * Spaces the starts of an overloaded method's handlers by the event-loop time that each needs.
 *
 * A handler that awaits a query and then computes costs nothing when it starts. Without pacing, all waiting calls would start
 * immediately, and then queue for the event loop where nothing can shed them.
 */
export class StartPacer {
  /** The next handler may start at this time. */
  dueMs = Number.NEGATIVE_INFINITY;
  /** A moving average of the event loop's busy time between the ends of two handlers. */
  private costMs = 0;
  private running = 0;
  private lastBusyMs = Number.NEGATIVE_INFINITY;

  /** Whether handlers have lately started less often than they may. */
  isIdle(nowMs: number): boolean {
    return nowMs >= this.dueMs + CREDIT_MS;
  }

  onStart(nowMs: number, isOverloaded: boolean): void {
    this.running += 1;
    if (isOverloaded) this.dueMs = Math.max(this.dueMs, nowMs - CREDIT_MS) + SPACING * this.costMs;
  }

  /** @param busyMs the total time for which the event loop has been busy, from any origin */
  onEnd(nowMs: number, busyMs: number): void {
    // A stall of the process must not throttle the method afterwards.
    const sampleMs = Math.min(busyMs - this.lastBusyMs, 2 * this.costMs + 1);
    this.costMs += (sampleMs - this.costMs) / SMOOTHING;
    this.lastBusyMs = busyMs;
    this.running -= 1;
    // No work is outstanding, whatever the estimate says.
    if (this.running === 0) this.dueMs = Math.min(this.dueMs, nowMs);
  }

  reset(): void {
    this.costMs = 0;
  }
}

/** How much a method may catch up after a late start. This also limits the work that one iteration begins. */
const CREDIT_MS = 30;
/** Below 1, so that the rate rises until the event loop is saturated. */
const SPACING = 0.9;
const SMOOTHING = 8;
