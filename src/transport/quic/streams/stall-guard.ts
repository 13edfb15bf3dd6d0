/**
 * Diagnoses a connection that has pending data but sends none. While data is pending, its owner calls {@link check}
 * every few round trips, and queries the peer (`BLOCKED`) whenever there was no progress. The peer responds (`READING`)
 * only if it has read everything, so neither a slow reader nor a blocked event loop counts as a stall.
 *
 * After such a response, more window should arrive within a round trip. If it does not, MAX_DATA was probably lost.
 * quiche 0.18 retransmits that frame only after reading another byte, so the writer reserves a few bytes of the window
 * and sends one as a probe. If probes do not help either, the connection has stalled.
 */
export class StallGuard {
  /** How many checks in a row have found no progress. */
  idleChecks = 0;
  /** The bytes passed to quiche, and the bytes read by the peer, when progress was last made. */
  private sentBytes = Number.NEGATIVE_INFINITY;
  private readBytes = Number.NEGATIVE_INFINITY;
  private isQuerying = false;
  private responses = 0;
  private firstResponseMs = 0;

  /** quiche has accepted all pending bytes. */
  onDrained(): void {
    this.sentBytes = Number.NEGATIVE_INFINITY;
    this.isQuerying = false;
  }

  /**
   * Returns whether to query the peer.
   *
   * @param sentBytes how many stream bytes have been passed to quiche so far
   */
  check(sentBytes: number): boolean {
    this.isQuerying = sentBytes - this.sentBytes < PROGRESS_BYTES;
    if (this.isQuerying) this.idleChecks += 1;
    else {
      this.sentBytes = sentBytes;
      this.idleChecks = 0;
      this.responses = 0;
    }
    return this.isQuerying;
  }

  /**
   * The peer has read everything it received, `readBytes` in total. Only one response counts per check.
   *
   * @param sentBytes as for {@link check}
   */
  onReading(readBytes: number, sentBytes: number, nowMs: number): 'wait' | 'probe' | 'stalled' {
    if (!this.isQuerying || sentBytes - this.sentBytes >= PROGRESS_BYTES) return 'wait';
    this.isQuerying = false;
    // On a congested path, the peer is still receiving data that quiche accepted long ago.
    const isArriving = readBytes - this.readBytes >= PROGRESS_BYTES;
    if (isArriving || this.responses === 0) {
      this.readBytes = readBytes;
      this.firstResponseMs = nowMs;
      this.responses = 1;
      return 'wait';
    }
    this.responses += 1;
    // Send the next query without backoff.
    this.idleChecks = 0;
    return this.responses >= RESPONSES_MIN && nowMs - this.firstResponseMs >= STALLED_MS ? 'stalled' : 'probe';
  }
}

/** The minimum duration and number of responses before a stall is declared. */
export const STALLED_MS = 3_000;
const RESPONSES_MIN = 8;
/** Less does not count as progress: probes and a few control frames still fit in a blocked connection's reserves. */
const PROGRESS_BYTES = 1_024;
