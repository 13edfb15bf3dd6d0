/**
 * Tells how long a request has waited in buffers, from the time at which its client sent it. The two monotonic clocks have
 * unrelated origins. The smallest difference seen so far belongs to a request that did not wait, so any excess is waiting time.
 *
 * A client's clock can also fall behind. It corrects a suspend itself (`TimestampClock`), unless its wall clock has stopped too.
 * Then every request seems to have waited, and only a round trip can tell the difference.
 */
export class CallerClock {
  private readonly sendProbe: () => void;
  /** This node's time minus the client's, including the shortest one-way delay, as it was at `measuredMs`. */
  private offsetMs = Number.POSITIVE_INFINITY;
  private measuredMs = 0;
  private probedMs = Number.NEGATIVE_INFINITY;
  /** The wait that caused the last probe; 0 if the probe has shown that the clock was wrong. */
  private probedWaitMs = 0;
  private isProbing = false;

  /** @param sendProbe asks the client for its time, which must be passed to {@link onProbeAnswer} */
  constructor(sendProbe: () => void) {
    this.sendProbe = sendProbe;
  }

  /** Returns how long a frame has waited. `sentMs` is on the client's clock. */
  waitedMs(sentMs: number, nowMs: number): number {
    const waitedMs = nowMs - sentMs - this.offsetMs - DRIFT_MAX * (nowMs - this.measuredMs);
    if (waitedMs <= 0) {
      this.offsetMs = nowMs - sentMs;
      this.measuredMs = nowMs;
      return 0;
    }
    if (waitedMs > PROBE_ABOVE_MS && this.isProbeDue(waitedMs, nowMs)) {
      this.isProbing = true;
      this.probedMs = nowMs;
      this.probedWaitMs = waitedMs;
      this.sendProbe();
    }
    return waitedMs;
  }

  /** Corrects the offset if, according to it, the client has answered before it was asked. */
  onProbeAnswer(sentMs: number, nowMs: number): void {
    if (sentMs + this.offsetMs < this.probedMs) {
      this.offsetMs = Number.POSITIVE_INFINITY;
      this.probedWaitMs = 0;
    }
    this.waitedMs(sentMs, nowMs);
    this.isProbing = false;
  }

  /** A wait like the last one is probably real too, and probes on all connections would add to the load that causes it. */
  private isProbeDue(waitedMs: number, nowMs: number): boolean {
    const intervalMs = waitedMs > 2 * this.probedWaitMs ? PROBE_INTERVAL_MS.growing : PROBE_INTERVAL_MS.steady;
    return !this.isProbing && nowMs - this.probedMs > intervalMs;
  }
}

/** Quartz clocks drift apart by less than this, so drift is not taken for waiting time. */
const DRIFT_MAX = 200e-6;
const PROBE_ABOVE_MS = 20;
const PROBE_INTERVAL_MS = { growing: 100, steady: 5_000 };
