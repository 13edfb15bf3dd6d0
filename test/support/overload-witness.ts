/**
 * Finds evidence of an overload in the timing of calls, so that a judge does not have to trust the error of a shed call.
 *
 * Nothing may be shed before another call has missed its deadline (decision 0022). The witness observes that effect instead of
 * its causes, so it covers injected faults and a CPU-starved machine alike.
 */
export class OverloadWitness {
  private readonly nowMs: () => number;
  private calls: WitnessedCall[] = [];

  constructor(nowMs = () => performance.now()) {
    this.nowMs = nowMs;
  }

  /** @param workMs how long the call takes in an idle cluster, if that is known */
  begin(timeoutMs: number, workMs = Number.POSITIVE_INFINITY): WitnessedCall {
    const call = { startedMs: this.nowMs(), timeoutMs, workMs };
    // The oldest in-flight call needs the oldest evidence.
    const oldest = this.calls.find(({ endedMs }) => endedMs === undefined) ?? call;
    this.calls = [...this.calls.filter((other) => isRecent(other, oldest)), call];
    return call;
  }

  end(call: WitnessedCall): void {
    call.endedMs = this.nowMs();
  }

  /** Whether another call shows an overload during this one, or shortly before it. */
  sawOverload(shed: WitnessedCall): boolean {
    return this.calls.some((other) => {
      if (other === shed || !isRecent(other, shed)) return false;
      const tookMs = (other.endedMs ?? this.nowMs()) - other.startedMs;
      const hasMissedDeadline = tookMs >= other.timeoutMs * DEADLINE_SHARE;
      // Any call with a very short timeout may miss it, which does not justify shedding one with a long timeout.
      const isComparable = other.timeoutMs >= shed.timeoutMs / 2;
      return (hasMissedDeadline && isComparable) || tookMs - other.workMs >= STALL_MS;
    });
  }
}

export interface WitnessedCall {
  readonly startedMs: number;
  readonly timeoutMs: number;
  readonly workMs: number;
  endedMs?: number;
}

function isRecent({ endedMs }: WitnessedCall, { startedMs }: WitnessedCall): boolean {
  return endedMs === undefined || endedMs > startedMs - RECENT_MS;
}

/** A worker only estimates the caller's deadline, and may report a miss slightly before it. */
const DEADLINE_SHARE = 0.9;
/**
 * A call may leave a silent worker and succeed elsewhere, while its first attempt misses the deadline unobserved. The client
 * waits longer than this before it moves a call.
 */
const STALL_MS = 500;
/** Covers the time until such an attempt expires. */
const RECENT_MS = 10_000;
