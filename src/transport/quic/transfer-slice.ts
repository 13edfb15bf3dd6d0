/**
 * How long a socket may receive, or a connection may send, in one turn of the event loop. A small call waits for such a slice
 * several times on its way. With ordinary packets it has half a millisecond. Long packets need only a tenth of that for a whole
 * message of the kernel, so their slice is short, and grows with the time that others take: a busy node slows a transfer down, but
 * does not stop it.
 */
export class TransferSlice {
  private endMs = 0;
  /** When the clock was last read for the slice, which is about when it ended. */
  private lookedMs = 0;

  begin(nowMs: number, hasLongPackets: boolean): void {
    const shareMs = Math.max(SLICE_MS_MIN, (nowMs - this.lookedMs) * SHARE);
    this.endMs = nowMs + (hasLongPackets ? Math.min(shareMs, SLICE_MS) : SLICE_MS);
    this.lookedMs = nowMs;
  }

  isOver(nowMs: number): boolean {
    this.lookedMs = nowMs;
    return nowMs >= this.endMs;
  }
}

const SLICE_MS = 0.5;
const SHARE = 0.25;
const SLICE_MS_MIN = 0.05;
