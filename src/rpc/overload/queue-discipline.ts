import { hasWaited, type TimedCall, timeoutOf } from './load-shedder.js';

/**
 * Applies {@link OverloadEvidence} to one FIFO queue, such as the calls of a tenant. Discard it when that queue is empty.
 *
 * At first, only calls with too little time left are shed. When that has gone on for a whole timeout, the overload is
 * sustained, and the queue's throughput is known. The queue then keeps only as many calls as it can serve within a timeout, so
 * that the others fail early, and serves the newest first ("Fail at Scale", Maurer 2015).
 */
export class QueueDiscipline {
  private readonly evidence: OverloadEvidence;
  /** Throughput is measured in windows of at least one timeout. Each begins and ends with a shed call. */
  private windowStartMs = Number.NEGATIVE_INFINITY;
  private startsInWindow = 0;
  /** The mean time between two starts in the previous window; 0 if it is unknown. */
  private intervalMs = 0;
  private lifoEndsMs = Number.NEGATIVE_INFINITY;

  constructor(evidence: OverloadEvidence) {
    this.evidence = evidence;
  }

  /** Returns whether the oldest of `size` waiting calls must be rejected, and records it if so. */
  sheds(oldest: TimedCall, size: number, nowMs: number): boolean {
    const { evidence } = this;
    if (!evidence.affects(oldest, nowMs) || !hasWaited(oldest, nowMs)) return false;
    const timeoutMs = timeoutOf(oldest);
    const neededMs = evidence.neededMs(oldest, nowMs);
    const windowMs = nowMs - this.windowStartMs;
    const isSustained = windowMs < WINDOW_TIMEOUTS_MAX * timeoutMs;
    const drainMs = isSustained ? (size - 1) * this.intervalMs : 0;
    // Only a queue that is too long prolongs LIFO. The calls that LIFO itself has starved would keep it on forever, if
    // their callers replace each failed call with a new one.
    if (drainMs > 0 && drainMs + neededMs > timeoutMs) this.lifoEndsMs = nowMs + timeoutMs;
    else if (oldest.deadlineMs - nowMs >= neededMs) return false;
    if (windowMs >= timeoutMs) {
      this.intervalMs = isSustained && this.startsInWindow > 0 ? windowMs / this.startsInWindow : 0;
      this.windowStartMs = nowMs;
      this.startsInWindow = 0;
    }
    evidence.onMiss(oldest, nowMs);
    return true;
  }

  /** Whether the newest call should start next. A queue that must keep its order need not ask. */
  prefersNewest(oldest: TimedCall, newest: TimedCall, nowMs: number): boolean {
    if (nowMs >= this.lifoEndsMs || newest.deadlineMs <= oldest.deadlineMs) return false;
    return this.evidence.affects(oldest, nowMs) && this.evidence.affects(newest, nowMs);
  }

  /** Counts a call that leaves the queue to run. */
  onStart(): void {
    this.startsInWindow += 1;
  }
}

/** What a queue knows about the prospects of its calls. */
export interface OverloadEvidence {
  /** Whether an overload threatens a call. */
  affects(call: TimedCall, nowMs: number): boolean;
  /** The time that a threatened call should have left when it starts. */
  neededMs(call: TimedCall, nowMs: number): number;
  /** Records a call that has lost its deadline by waiting, or was shed. */
  onMiss(call: TimedCall, nowMs: number): void;
}

/** A longer window had a pause in shedding, or a stall, and says nothing about the present. */
const WINDOW_TIMEOUTS_MAX = 2;
