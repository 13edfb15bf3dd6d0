/**
 * Decides whether a connection currently sends long packets. One lost fragment loses the whole packet, so a path that
 * loses 1 % of its datagrams loses 11 % of long packets, and a firewall may drop all fragments. The connection then
 * falls back to ordinary packets, and retries with exponential backoff.
 *
 * Long packets do no harm where a full buffer drops datagrams in bursts. A socket buffer of the Linux default size
 * loses 2 % of a fast transfer that way, dozens of packets at a time. So losses are charged to a token bucket, which
 * sent packets refill.
 */
export class LongPackets {
  private readonly lostPackets: () => number;
  private readonly startedMs: number;
  private isProbing = false;
  private pausedUntilMs = 0;
  private pauseMs = PAUSE_MS_MIN;
  /** How many more packet losses are tolerated. */
  private tokens = TOKENS_INITIAL;
  /** The losses charged so far; `undefined` until the first long packet after a pause. */
  private lostBefore: number | undefined;
  private countedMs = 0;
  /** Long packets sent since losses were last charged. */
  private uncounted = 0;

  /**
   * @param lostPackets returns how many packets the connection has lost so far; takes 10 us
   * @param startedMs when the handshake completed on this side. A client has yet to send its last flight then, and a
   *   server accepts no fragments before receiving it. So long packets wait for the peer's next datagram.
   */
  constructor(lostPackets: () => number, startedMs: number) {
    this.startedMs = startedMs;
    this.lostPackets = lostPackets;
  }

  /** A quiche timer has fired. The next packets may be loss probes, which must get through. */
  onTimeout(): void {
    this.isProbing = true;
    if (this.uncounted > 0) this.uncounted += COUNT_PACKETS;
  }

  /** Call it once per burst. @param lastReceivedMs when the last datagram from the peer arrived */
  areAllowed(nowMs: number, lastReceivedMs: number): boolean {
    const { isProbing } = this;
    this.isProbing = false;
    if (isProbing || nowMs < this.pausedUntilMs || lastReceivedMs <= this.startedMs) return false;
    if (this.lostBefore === undefined || this.uncounted === 0) return true;
    const isDue = nowMs - this.countedMs >= (this.uncounted >= COUNT_PACKETS ? COUNT_MS : COUNT_FEW_MS);
    return !isDue || this.chargeLosses(nowMs, this.lostBefore);
  }

  /** A long packet was sent. On a long path, transfers are paced, so only few losses come from full buffers. */
  onSent(isLongPath: boolean): void {
    this.lostBefore ??= this.lostPackets();
    this.uncounted += 1;
    this.tokens += isLongPath ? LOST_SHARE_MAX.longPath : LOST_SHARE_MAX.shortPath;
  }

  /** Returns whether long packets may continue. */
  private chargeLosses(nowMs: number, lostBefore: number): boolean {
    this.countedMs = nowMs;
    this.uncounted = 0;
    this.lostBefore = this.lostPackets();
    this.tokens = Math.min(TOKENS_MAX, this.tokens - (this.lostBefore - lostBefore));
    if (this.tokens === TOKENS_MAX) this.pauseMs = PAUSE_MS_MIN;
    if (this.tokens > 0) return true;
    this.pausedUntilMs = nowMs + this.pauseMs;
    this.pauseMs = Math.min(2 * this.pauseMs, PAUSE_MS_MAX);
    this.tokens = TOKENS_INITIAL;
    this.lostBefore = undefined;
    return false;
  }
}

/**
 * Losses are counted every `COUNT_MS` if `COUNT_PACKETS` long packets were sent or a timer has fired, and every
 * `COUNT_FEW_MS` otherwise.
 */
const COUNT_MS = 5;
const COUNT_PACKETS = 32;
const COUNT_FEW_MS = 100;
const LOST_SHARE_MAX = { shortPath: 0.07, longPath: 0.01 };
const TOKENS_INITIAL = 8;
const TOKENS_MAX = 128;
const PAUSE_MS_MIN = 250;
const PAUSE_MS_MAX = 32_000;
