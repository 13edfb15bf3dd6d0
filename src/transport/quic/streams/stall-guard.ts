/**
 * Finds out why bytes wait on a connection and none leaves. Its owner calls {@link check} at intervals of a few round trips while
 * bytes wait, and asks the peer (`BLOCKED`) whenever there was no progress. The peer answers (`READING`) only if it has read
 * everything, so neither a slow reader nor a peer whose event loop is blocked counts as a stall.
 *
 * After such an answer more window should arrive within a round trip. If it does not, MAX_DATA was probably lost. quiche 0.18
 * retransmits that frame only after it has read another byte, so the writer keeps a few bytes of the window and sends one as a probe. If
 * probes do not help either, the connection has stalled.
 */
export class StallGuard {
  /** How many checks in a row have found no progress. */
  idleChecks = 0;
  /** The bytes that were passed to quiche, and those that the peer had read, at the last progress. */
  private sentBytes = Number.NEGATIVE_INFINITY;
  private readBytes = Number.NEGATIVE_INFINITY;
  private isAsking = false;
  private answers = 0;
  private firstAnswerMs = 0;

  /** quiche has accepted all bytes that waited. */
  onDrained(): void {
    this.sentBytes = Number.NEGATIVE_INFINITY;
    this.isAsking = false;
  }

  /**
   * Returns whether to ask the peer.
   *
   * @param sentBytes how many bytes of streams were passed to quiche so far
   */
  check(sentBytes: number): boolean {
    this.isAsking = sentBytes - this.sentBytes < PROGRESS_BYTES;
    if (this.isAsking) this.idleChecks += 1;
    else {
      this.sentBytes = sentBytes;
      this.idleChecks = 0;
      this.answers = 0;
    }
    return this.isAsking;
  }

  /**
   * The peer has read everything that has arrived, `readBytes` in all. One answer counts for each check.
   *
   * @param sentBytes as for {@link check}
   */
  onReading(readBytes: number, sentBytes: number, nowMs: number): 'wait' | 'probe' | 'stalled' {
    if (!this.isAsking || sentBytes - this.sentBytes >= PROGRESS_BYTES) return 'wait';
    this.isAsking = false;
    // On a congested path the peer still receives what quiche accepted long ago.
    const isArriving = readBytes - this.readBytes >= PROGRESS_BYTES;
    if (isArriving || this.answers === 0) {
      this.readBytes = readBytes;
      this.firstAnswerMs = nowMs;
      this.answers = 1;
      return 'wait';
    }
    this.answers += 1;
    // The next question follows without backoff.
    this.idleChecks = 0;
    return this.answers >= ANSWERS_MIN && nowMs - this.firstAnswerMs >= STALLED_MS ? 'stalled' : 'probe';
  }
}

/** A stall lasts at least this long, and has at least so many answers. */
export const STALLED_MS = 3_000;
const ANSWERS_MIN = 8;
/** Less is no progress: probes and a few control frames still fit into the reserves of a blocked connection. */
const PROGRESS_BYTES = 1_024;
