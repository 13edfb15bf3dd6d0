/**
 * Decides whether a connection sends long packets now. One lost fragment loses a whole packet, so a path that loses 1 % of its
 * datagrams loses 11 % of the long packets, and a firewall may let no fragment through. Then the connection sends ordinary packets,
 * and tries again after a pause that doubles each time.
 *
 * Long packets do no harm where a full buffer drops datagrams in a row. A socket buffer of Linux' default size loses 2 % of a fast
 * transfer in that way, dozens of packets at a time. So losses are paid from a token bucket, which the sent packets fill.
 */
export class LongPackets {
  private readonly lostPackets: () => number;
  private readonly startedMs: number;
  private isProbing = false;
  private pausedUntilMs = 0;
  private pauseMs = PAUSE_MS_MIN;
  /** How many packets may still get lost. */
  private tokens = TOKENS_FIRST;
  /** The losses that were paid; `undefined` until the first long packet after a pause. */
  private lostBefore: number | undefined;
  private countedMs = 0;
  /** Long packets since the losses were last paid. */
  private uncounted = 0;

  /**
   * @param lostPackets how many packets the connection has lost so far; it takes 10 us
   * @param startedMs when the handshake was complete on this side. A client has yet to send its last part then, and a server takes no
   * fragments before it has that. So long packets wait for the next datagram of the peer.
   */
  constructor(lostPackets: () => number, startedMs: number) {
    this.startedMs = startedMs;
    this.lostPackets = lostPackets;
  }

  /** A timer of quiche has fired. The next packets may be probes for lost ones, which have to get through. */
  onTimeout(): void {
    this.isProbing = true;
    if (this.uncounted > 0) this.uncounted += COUNT_PACKETS;
  }

  /** Call it once for each burst. @param heardMs when the last datagram of the peer arrived */
  areAllowed(nowMs: number, heardMs: number): boolean {
    const { isProbing } = this;
    this.isProbing = false;
    if (isProbing || nowMs < this.pausedUntilMs || heardMs <= this.startedMs) return false;
    if (this.lostBefore === undefined || this.uncounted === 0) return true;
    const isDue = nowMs - this.countedMs >= (this.uncounted >= COUNT_PACKETS ? COUNT_MS : COUNT_FEW_MS);
    return !isDue || this.payLosses(nowMs, this.lostBefore);
  }

  /** A long packet has left. */
  onSent(): void {
    this.lostBefore ??= this.lostPackets();
    this.uncounted += 1;
    this.tokens += LOST_SHARE_MAX;
  }

  /** Returns whether long packets may go on. */
  private payLosses(nowMs: number, lostBefore: number): boolean {
    this.countedMs = nowMs;
    this.uncounted = 0;
    this.lostBefore = this.lostPackets();
    this.tokens = Math.min(TOKENS_MAX, this.tokens - (this.lostBefore - lostBefore));
    if (this.tokens === TOKENS_MAX) this.pauseMs = PAUSE_MS_MIN;
    if (this.tokens > 0) return true;
    this.pausedUntilMs = nowMs + this.pauseMs;
    this.pauseMs = Math.min(2 * this.pauseMs, PAUSE_MS_MAX);
    this.tokens = TOKENS_FIRST;
    this.lostBefore = undefined;
    return false;
  }
}

/** Losses are counted at this interval if so many long packets have left or a timer has fired, and at the longer one otherwise. */
const COUNT_MS = 5;
const COUNT_PACKETS = 32;
const COUNT_FEW_MS = 100;
const LOST_SHARE_MAX = 0.07;
const TOKENS_FIRST = 8;
const TOKENS_MAX = 128;
const PAUSE_MS_MIN = 250;
const PAUSE_MS_MAX = 32_000;
