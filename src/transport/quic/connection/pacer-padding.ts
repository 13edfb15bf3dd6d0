import type { NativeConnection } from '../native.js';
import { supportsNotices } from '../streams/notices.js';

/**
 * Keeps quiche's RTT estimate from growing without bound after early losses.
 *
 * Until a connection has sent its initial congestion window of 10 packets, the pacer of quiche 0.18 backdates their
 * send time by up to `0.8 * rtt * initialWindow / window`. Once losses have reduced the window, each sample therefore
 * exceeds the estimate, which then grows by 1 s per second, and retransmissions take seconds. With long packets,
 * heartbeats need minutes to fill the initial window. So a connection in this state sends the rest as padding, once.
 */
export class PacerPadding {
  /** `undefined` until the padding begins, or is known to be unnecessary. */
  private leftBytes: number | undefined;
  private checkedBytes = 0;

  /**
   * Call it about once a second. Returns whether padding has to be sent.
   *
   * @param streamBytes how many stream bytes the connection has sent
   */
  check(native: NativeConnection, streamBytes: number): boolean {
    if (this.leftBytes !== undefined || streamBytes === this.checkedBytes) return false;
    this.checkedBytes = streamBytes;
    const path = native.pathStats();
    if (path === null) return false;
    const initialBytes = INITIAL_WINDOW_PACKETS * path.pmtu;
    if (streamBytes >= initialBytes) this.leftBytes = 0;
    else if (path.cwnd < initialBytes && supportsNotices(native)) this.leftBytes = initialBytes - streamBytes;
    return (this.leftBytes ?? 0) > 0;
  }

  /**
   * Passes padding to quiche in small amounts, so that notices and streams are not queued behind much of it. Returns
   * how many packets the queued padding fills.
   */
  fill(native: NativeConnection): number {
    if (this.leftBytes === undefined || this.leftBytes <= 0) return 0;
    while (this.leftBytes > 0 && native.dgramSendQueueLen() < QUEUED_MAX) {
      native.dgramSend(PADDING);
      this.leftBytes -= PADDING.length;
    }
    return native.dgramSendQueueLen();
  }
}

const INITIAL_WINDOW_PACKETS = 10;
const QUEUED_MAX = 4;
/** Fits in the smallest packet. The peer drops it, because it exceeds the size limit for notices. */
const PADDING = Buffer.alloc(1_000);
