import { LIMITS } from '../../../base/index.js';
import type { NativeConnection } from '../native.js';
import { PACKET_BYTES_MAX } from '../socket/fragments.js';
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
  private isLoopback = false;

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
    this.isLoopback = path.pmtu > PACKET_BYTES_MAX;
    const initialBytes = INITIAL_WINDOW_PACKETS * path.pmtu;
    if (streamBytes >= initialBytes) this.leftBytes = 0;
    else if (path.cwnd < initialBytes && supportsNotices(native) && this.isWorthwhile(native)) {
      this.leftBytes = initialBytes - streamBytes;
    }
    return (this.leftBytes ?? 0) > 0;
  }

  /**
   * Passes padding to quiche in small amounts, so that notices and streams are not queued behind much of it. Returns
   * how many of the next packets must have the size that every path carries.
   *
   * On loopback the window holds 650 kB, and small packets would cost as much as many handshakes. The usual loss there is
   * a handshake's retransmission to a slow peer, so the packets have their full size until a large one is lost.
   */
  fill(native: NativeConnection): number {
    if (this.leftBytes === undefined || this.leftBytes <= 0) return 0;
    const isFullSize = this.isLoopback && !hasLostLargePacket(native);
    while (this.leftBytes > 0 && native.dgramSendQueueLen() < (isFullSize ? QUEUED_MAX_FULL_SIZE : QUEUED_MAX)) {
      native.dgramSend(PADDING);
      this.leftBytes -= PADDING.length;
    }
    return isFullSize ? 0 : native.dgramSendQueueLen();
  }

  /**
   * The estimate grows only with acknowledgements. Without them, the peer is probably overloaded, and on loopback the padding
   * of ten connections would fill its socket buffer.
   */
  private isWorthwhile(native: NativeConnection): boolean {
    return !this.isLoopback || native.stats().recv >= LOOPBACK_PACKETS_MIN;
  }
}

function hasLostLargePacket(native: NativeConnection): boolean {
  const { lost, lostBytes } = native.stats();
  return lostBytes > lost * LIMITS.initialDatagramBytesMin;
}

const INITIAL_WINDOW_PACKETS = 10;
const LOOPBACK_PACKETS_MIN = 64;
const QUEUED_MAX = 4;
/** Three packets. The rest of quiche's queue remains for notices. */
const QUEUED_MAX_FULL_SIZE = 48;
/** Fits in the smallest packet. The peer drops it, because it exceeds the size limit for notices. */
const PADDING = Buffer.alloc(1_000);
