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
 * Decides which waiting calls of one method cannot meet their deadline (decision 0022).
 *
 * A long queue may be a burst, and a duration is only an estimate. So nothing is shed until a call has actually missed its
 * deadline after waiting, and then only calls whose timeout is no longer than that call's.
 */
export class LoadShedder {
  private durations = new RecentDurations();
  /** The longest timeout that was missed in this overload. */
  private missedTimeoutMs = 0;
  private overloadEndsMs = Number.NEGATIVE_INFINITY;
  private missedAtMs = Number.NEGATIVE_INFINITY;
  private wasLastLate = false;

  isOverloaded(nowMs: number): boolean {
    return nowMs < this.overloadEndsMs;
  }

  /** Records a call that has left the queue at `dequeuedMs`, and has now finished or timed out. */
  onEnd(call: TimedCall, dequeuedMs: number, nowMs: number): void {
    if (call.isExempt) return;
    const isLate = nowMs >= call.deadlineMs - TIMER_SLACK_MS;
    // A late call may have been cut short, so it needed more time than it took. A single one may just have hung.
    if (!isLate) this.durations.add(nowMs - dequeuedMs);
    else if (this.wasLastLate) this.durations.add(2 * (nowMs - dequeuedMs));
    this.wasLastLate = isLate;
    if (isLate && hasWaited(call, dequeuedMs)) this.onMiss(call, nowMs);
  }

  /** Records a call that has lost its deadline by waiting. This begins or prolongs an overload. */
  onMiss(call: TimedCall, nowMs: number): void {
    if (call.isExempt) return;
    this.missedAtMs = nowMs;
    this.missedTimeoutMs = Math.max(timeoutOf(call), this.isOverloaded(nowMs) ? this.missedTimeoutMs : 0);
    this.overloadEndsMs = Math.max(this.overloadEndsMs, nowMs + REMEMBERED_TIMEOUTS * timeoutOf(call));
  }

  /** Records that a call did not have to wait. This ends the overload, unless shedding has just emptied the queue. */
  onSpareCapacity(nowMs: number): void {
    if (!this.isOverloaded(nowMs)) return;
    // Slow handlers may have been the cause.
    this.durations = new RecentDurations();
    if (nowMs - this.missedAtMs > SETTLE_MS) this.overloadEndsMs = Number.NEGATIVE_INFINITY;
  }

  /** Whether the overload threatens a call. One with a longer timeout outlasts those before it, and keeps its position. */
  affects(call: TimedCall, nowMs: number): boolean {
    return this.isOverloaded(nowMs) && !call.isExempt && timeoutOf(call) <= this.missedTimeoutMs * TIMEOUT_TOLERANCE;
  }

  /** The time that a call should have left when it starts: the usual duration, the way back, and a margin. */
  neededMs(call: TimedCall): number {
    const marginMs = Math.min(MARGIN_MS_MAX, MARGIN_SHARE * timeoutOf(call));
    return this.durations.upperQuartileMs() + (call.roundTripMs ?? 0) + marginMs;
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
  private readonly samplesMs: number[] = [];
  private next = 0;
  private quartileMs: number | undefined;

  add(durationMs: number): void {
    this.samplesMs[this.next] = durationMs;
    this.next = (this.next + 1) % SAMPLES;
    this.quartileMs = undefined;
  }

  upperQuartileMs(): number {
    const { samplesMs } = this;
    this.quartileMs ??= new Float64Array(samplesMs).sort()[Math.floor(0.75 * samplesMs.length)] ?? 0;
    return this.quartileMs;
  }
}

const SAMPLES = 32;
/** Both are shares of a call's timeout. */
const WAITED_SHARE = 0.1;
const MARGIN_SHARE = 0.1;
const MARGIN_MS_MAX = 250;
/** Calls with the same option reach a queue with slightly different timeouts. */
const TIMEOUT_TOLERANCE = 1.1;
/** An overload is remembered for this many timeouts, so that a client with few calls does not learn it anew with each. */
const REMEMBERED_TIMEOUTS = 10;
const SETTLE_MS = 1_000;
/** The timer of a deadline may fire this much too early. */
const TIMER_SLACK_MS = 2;
