/**
 * Decides whether a connection sends long packets now. One lost fragment loses a whole packet, so a path that loses 1 % of its
 * datagrams loses 11 % of the long packets, and a firewall may let no fragment through. Then the connection sends ordinary packets,
 * and tries again after a pause that doubles each time.
 */
export class LongPackets {
  private readonly lostPackets: () => number;
  private readonly startedMs: number;
  private isProbing = false;
  private pausedUntilMs = 0;
  private pauseMs = PAUSE_MS_MIN;
  /** Long packets since the losses were `lostBefore`. */
  private sent = 0;
  private lostBefore = 0;
  private countedMs = 0;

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
  }

  /** Call it once for each burst. @param heardMs when the last datagram of the peer arrived */
  areAllowed(nowMs: number, heardMs: number): boolean {
    const { isProbing } = this;
    this.isProbing = false;
    if (isProbing || nowMs < this.pausedUntilMs || heardMs <= this.startedMs) return false;
    return this.sent === 0 || nowMs - this.countedMs < COUNT_MS || this.countLosses(nowMs);
  }

  /** A long packet has left. */
  onSent(): void {
    if (this.sent === 0) this.lostBefore = this.lostPackets();
    this.sent += 1;
  }

  /** Returns whether long packets may go on. */
  private countLosses(nowMs: number): boolean {
    this.countedMs = nowMs;
    const lost = this.lostPackets() - this.lostBefore;
    if (lost >= LOST_MIN && lost > this.sent * LOST_SHARE_MAX) {
      this.pausedUntilMs = nowMs + this.pauseMs;
      this.pauseMs = Math.min(2 * this.pauseMs, PAUSE_MS_MAX);
      this.sent = 0;
      return false;
    }
    if (this.sent >= SAMPLE) {
      this.pauseMs = PAUSE_MS_MIN;
      this.sent = 0;
    }
    return true;
  }
}

const COUNT_MS = 5;
/** Congestion control loses a few packets whenever it has found the capacity of the path. */
const LOST_MIN = 8;
const LOST_SHARE_MAX = 0.04;
/** So many long packets with few losses show that the path is good. */
const SAMPLE = 1_024;
const PAUSE_MS_MIN = 250;
const PAUSE_MS_MAX = 32_000;
