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
    const shareMs = Math.max(sliceMsMin, (nowMs - this.lookedMs) * SHARE);
    this.endMs = nowMs + (hasLongPackets ? Math.min(shareMs, SLICE_MS) : SLICE_MS);
    this.lookedMs = nowMs;
  }

  isOver(nowMs: number): boolean {
    this.lookedMs = nowMs;
    return nowMs >= this.endMs;
  }
}

/** No small calls wait in this thread, so its transfers save the cost of short turns. */
export function useWholeSlicesInThisThread(): void {
  sliceMsMin = SLICE_MS;
}

const SLICE_MS = 0.5;
const SHARE = 0.25;
let sliceMsMin = 0.05;
