import type { LoopBudget } from '../../base/index.js';

/**
 * How long a socket may receive, or a connection may send, in one turn of the event loop. A small call waits for such a slice
 * several times on its way. With ordinary packets it has its full slice of the budget. Long packets need only a tenth of that for a whole
 * message of the kernel, so their slice is short, and grows with the time that others take: a busy node slows a transfer down, but
 * does not stop it.
 */
export class TransferSlice {
  private readonly budget: LoopBudget;
  private endMs = 0;
  /** When the clock was last read for the slice, which is about when it ended. */
  private lookedMs = 0;

  constructor(budget: LoopBudget) {
    this.budget = budget;
  }

  begin(nowMs: number, hasLongPackets: boolean): void {
    const sliceMs = this.budget.sliceMs('transfer');
    const shareMs = Math.max(SLICE_MS_MIN, (nowMs - this.lookedMs) * SHARE);
    this.endMs = nowMs + (hasLongPackets ? Math.min(shareMs, sliceMs) : sliceMs);
    this.lookedMs = nowMs;
  }

  isOver(nowMs: number): boolean {
    this.lookedMs = nowMs;
    return nowMs >= this.endMs;
  }
}

const SHARE = 0.25;
const SLICE_MS_MIN = 0.05;
