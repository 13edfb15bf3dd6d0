/**
 * The rate at which a window is sent. A window has to cover the stalls of both processes, so sending it in one round
 * trip, let alone in one burst, would build a queue. The rate therefore stays near that of the bottleneck.
 */
export class PacingRate {
  private smoothedMs = 0;
  /** The rate at which the path delivers our data while it has a queue. */
  private linkBytesPerMs = Number.POSITIVE_INFINITY;
  private roundStart: Delivery | undefined;
  private wasAlwaysQueued = false;

  get smoothedRttMs(): number {
    return this.smoothedMs;
  }

  /** The lower bound keeps a wrong estimate of the link from throttling a transfer. */
  bytesPerMs(windowBytes: number): number {
    const windowRate = windowBytes / Math.max(1, this.smoothedMs);
    return Math.max(GAIN_MIN * windowRate, Math.min(GAIN_MAX * windowRate, LINK_GAIN * this.linkBytesPerMs));
  }

  /** The estimate rises slowly and falls quickly, so that one stall does not slow the pacer. */
  onRtt(rttMs: number): void {
    const { smoothedMs } = this;
    const risenMs = RTT_RISE * Math.max(1, smoothedMs);
    this.smoothedMs = smoothedMs === 0 ? rttMs : Math.min(risenMs, (3 * smoothedMs + rttMs) / 4);
  }

  /** @param isQueued whether the probe has waited in a queue of ours */
  onDelivery(delivery: Delivery, isQueued: boolean): void {
    const start = this.roundStart;
    this.wasAlwaysQueued &&= isQueued;
    if (start !== undefined) {
      const elapsedMs = delivery.arrivedMs - start.arrivedMs;
      if (Math.min(elapsedMs, delivery.sentMs - start.sentMs) < Math.max(ROUND_MS, this.smoothedMs)) return;
      const rate = (delivery.sentBytes - start.sentBytes) / elapsedMs;
      const known = this.linkBytesPerMs;
      // An empty queue shows that the link may be faster only if the rate was near the estimate.
      const gain = rate > TESTED_SHARE * known ? LINK_GAIN : 1;
      if (!this.wasAlwaysQueued) this.linkBytesPerMs = Math.max(gain * known, rate);
      else this.linkBytesPerMs = Number.isFinite(known) ? (known + rate) / 2 : rate;
    }
    this.roundStart = delivery;
    this.wasAlwaysQueued = isQueued;
  }

  /** Others use the link too, so our rate is not its rate. */
  forgetLink(): void {
    this.linkBytesPerMs = Number.POSITIVE_INFINITY;
    this.roundStart = undefined;
  }
}

/** When a probe was sent and when it arrived, and all bytes that were sent before it. */
interface Delivery {
  readonly sentMs: number;
  readonly arrivedMs: number;
  readonly sentBytes: number;
}

/** The bounds of the rate, in windows per round trip. */
const GAIN_MIN = 0.5;
const GAIN_MAX = 1.25;
const LINK_GAIN = 1.04;
const TESTED_SHARE = 0.75;
const RTT_RISE = 1.03;
const ROUND_MS = 40;
