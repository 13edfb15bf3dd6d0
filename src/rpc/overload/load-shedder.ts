/** A call that waits in a queue. Both times are on the clock of the queue's process. */
export interface TimedCall {
  /** When the call began to wait. */
  readonly startedAtMs: number;
  /** `Infinity` for a call without a deadline, which is never shed. */
  readonly deadlineMs: number;
  /** The RTT to a remote caller, for whom the deadline is one trip earlier, and the reply one trip later. */
  readonly roundTripMs?: number;
  /** An exempt call is never shed, and its timeout is no evidence of an overload. See {@link isExemptFromShedding}. */
  readonly isExempt?: boolean;
}

/** Applies the option `loadShedding` of a method, or else that of the node on which its call waits. */
export function isExemptFromShedding(method: SheddingOption | undefined, node: SheddingOption): boolean {
  return (method?.loadShedding ?? node.loadShedding) === false;
}

interface SheddingOption {
  readonly loadShedding?: boolean | undefined;
}

/**
 * Learns from the outcomes of similar calls which of them cannot meet their deadline (decision 0022).
 *
 * A long queue may be a burst, and a duration is only an estimate. So nothing is shed until a call has actually missed its
 * deadline after waiting, and then only calls with less time than the fastest recent one took. A call gets this benefit of
 * the doubt unless losses are frequent.
 */
export class LoadShedder {
  readonly durations = new RecentDurations();
  /** When a call that had started has last ended. */
  private endedAtMs = Number.NEGATIVE_INFINITY;
  /** The longest timeout that was missed in this overload. */
  private missedTimeoutMs = 0;
  private overloadEndsMs = Number.NEGATIVE_INFINITY;
  private missedAtMs = Number.NEGATIVE_INFINITY;
  private spareAtMs = Number.NEGATIVE_INFINITY;
  /** A leaky bucket, which lost calls fill and successful calls drain. */
  private losses = 0;
  /** The latest start of a call that has finished in time. */
  private successStartMs = Number.NEGATIVE_INFINITY;
  private wasLastLate = false;

  isOverloaded(nowMs: number): boolean {
    return nowMs < this.overloadEndsMs;
  }

  /** Records a call that has left the queue at `dequeuedMs` and has now ended. Returns whether it was a miss. */
  onEnd(call: TimedCall, dequeuedMs: number, nowMs: number): boolean {
    if (call.isExempt) return false;
    const ranMs = nowMs - dequeuedMs;
    const wasStale = this.isStale(call, nowMs);
    this.endedAtMs = nowMs;
    if (nowMs < call.deadlineMs - TIMER_SLACK_MS) {
      if (wasStale) this.durations.forgetAbove(2 * ranMs);
      this.durations.add(ranMs);
      this.losses = Math.max(0, this.losses - TOLERATED_LOSS_RATE);
      this.successStartMs = Math.max(this.successStartMs, dequeuedMs);
      this.wasLastLate = false;
      return false;
    }
    // It had most of its time, and a later call has overtaken it, so neither the queue nor the method is slow.
    const hasHung = ranMs > dequeuedMs - call.startedAtMs && this.successStartMs > dequeuedMs;
    if (hasHung) return false;
    // A late call may have been cut short, so it needed more time than it took. A single one may be an outlier.
    if (this.wasLastLate) this.durations.add(2 * ranMs);
    this.wasLastLate = true;
    if (!hasWaited(call, dequeuedMs)) return false;
    this.onMiss(call, nowMs);
    return true;
  }

  /** Records a call that has lost its deadline by waiting, or was shed. This begins or prolongs an overload. */
  onMiss(call: TimedCall, nowMs: number): void {
    if (call.isExempt) return;
    if (!this.isOverloaded(nowMs)) {
      this.missedTimeoutMs = 0;
      this.losses = 0;
    }
    // An estimate that sheds every call gets no new samples, and would otherwise confirm itself forever.
    if (nowMs - this.endedAtMs > REMEMBERED_TIMEOUTS * timeoutOf(call)) this.durations.forgetAbove(0);
    this.missedAtMs = nowMs;
    this.losses = Math.min(this.losses + 1, 2 * ISOLATED_LOSSES_MAX);
    this.missedTimeoutMs = Math.max(this.missedTimeoutMs, timeoutOf(call));
    this.overloadEndsMs = Math.max(this.overloadEndsMs, nowMs + REMEMBERED_TIMEOUTS * timeoutOf(call));
  }

  /** Records that a call did not have to wait. This ends the overload, unless shedding has just emptied the queue. */
  onSpareCapacity(nowMs: number): void {
    this.spareAtMs = nowMs;
    // Frequent losses still count: if calls need most of their timeout, shedding empties the queue again and again.
    if (this.losses <= ISOLATED_LOSSES_MAX) this.losses = 0;
    if (nowMs - this.missedAtMs > SETTLE_MS) this.overloadEndsMs = Number.NEGATIVE_INFINITY;
  }

  /** A call with a longer timeout than any that was missed outlasts those before it, and keeps its position. */
  affects(call: TimedCall, nowMs: number): boolean {
    return this.isOverloaded(nowMs) && !call.isExempt && timeoutOf(call) <= this.missedTimeoutMs * TIMEOUT_TOLERANCE;
  }

  /** Whether no call has run lately, perhaps because the estimate has shed them all. */
  isStale(call: TimedCall, nowMs: number): boolean {
    return nowMs - this.endedAtMs > FRESH_TIMEOUTS * timeoutOf(call);
  }

  /** Whether a call has started without waiting since this one arrived. */
  hadSpareCapacityFor(call: TimedCall): boolean {
    return call.startedAtMs <= this.spareAtMs;
  }

  /** The time that a threatened call should have left when it starts, if it takes as long as the given calls. */
  neededMs(call: TimedCall, durations: RecentDurations): number {
    // The call belongs to a burst that found the queue idle, so the losses before it prove nothing.
    if (this.hadSpareCapacityFor(call) && this.missedAtMs <= this.spareAtMs) return 0;
    const roundTripMs = call.roundTripMs ?? 0;
    if (this.losses <= ISOLATED_LOSSES_MAX) return durations.estimateMs(0) + roundTripMs;
    return durations.estimateMs(0.75) + roundTripMs + Math.min(MARGIN_MS_MAX, MARGIN_SHARE * timeoutOf(call));
  }
}

export function timeoutOf({ startedAtMs, deadlineMs }: TimedCall): number {
  return deadlineMs - startedAtMs;
}

/** Whether a call has waited so long that the queue may be the reason if it times out. */
export function hasWaited(call: TimedCall, nowMs: number): boolean {
  return nowMs - call.startedAtMs > WAITED_SHARE * timeoutOf(call);
}

/** The durations of the latest calls. Unlike a mean, a quantile is not distorted by a few very slow ones. */
class RecentDurations {
  private samplesMs: number[] = [];
  private sortedMs: Float64Array | undefined;

  get isEmpty(): boolean {
    return this.samplesMs.length === 0;
  }

  add(durationMs: number): void {
    this.samplesMs.push(durationMs);
    if (this.samplesMs.length > SAMPLES) this.samplesMs.shift();
    this.sortedMs = undefined;
  }

  forgetAbove(limitMs: number): void {
    this.samplesMs = this.samplesMs.filter((sampleMs) => sampleMs <= limitMs);
    this.sortedMs = undefined;
  }

  /** Returns a quantile, unless the last few calls were all much faster: then a slow period, such as a stall, has ended. */
  estimateMs(quantile: number): number {
    this.sortedMs ??= new Float64Array(this.samplesMs).sort();
    const quantileMs = this.sortedMs[Math.floor(quantile * this.sortedMs.length)] ?? 0;
    return Math.min(quantileMs, 2 * Math.max(0, ...this.samplesMs.slice(-LAST_SAMPLES)));
  }
}

const SAMPLES = 32;
const LAST_SAMPLES = 4;
/** Losses are frequent when they exceed this rate per successful call by more than a few isolated ones. */
const TOLERATED_LOSS_RATE = 0.05;
const ISOLATED_LOSSES_MAX = 2;
/** Both are shares of a call's timeout. */
const WAITED_SHARE = 0.1;
const MARGIN_SHARE = 0.1;
const MARGIN_MS_MAX = 250;
/** Calls with the same option reach a queue with slightly different timeouts. */
const TIMEOUT_TOLERANCE = 1.1;
/** An overload is remembered for this many timeouts, so that a client with few calls does not learn it anew with each. */
const REMEMBERED_TIMEOUTS = 10;
const FRESH_TIMEOUTS = 2;
const SETTLE_MS = 1_000;
/** The timer of a deadline may fire this much too early. */
const TIMER_SLACK_MS = 2;
