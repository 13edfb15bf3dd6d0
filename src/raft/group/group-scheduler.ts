import { type Clock, Denque, type LoopBudget, loopBudget } from '../../base/index.js';
import { deferringWith } from '../../system/index.js';

/**
 * Schedules the engine runs of all groups of a director. Due runs execute together, in request order. A
 * thousand busy groups would block the event loop for most of a second, so the scheduler yields after each time slice.
 * Urgent runs execute before each slice.
 */
export class GroupScheduler {
  /** Moving average of the number of runs that are due together. */
  runsPerSlice = 1;
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly defer: (run: () => void) => void;
  private readonly afterSlice: () => void;
  private readonly urgent = new Denque<() => void>();
  private readonly others = new Denque<() => void>();
  private isDeferred = false;
  private isRunning = false;

  /** @param afterSlice sends the messages that the runs have produced */
  constructor(clock: Clock, afterSlice: () => void) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
    // A microtask would run before the event loop has handled the rest of what it has read. With it, entries held half as
    // many commands (three directors over QUIC: 157 instead of 293 with 512 writers, 31 instead of 49 with 64), and a
    // single writer was no faster.
    this.defer = deferringWith(clock);
    this.afterSlice = afterSlice;
  }

  add(run: () => void, isUrgent: boolean): void {
    (isUrgent ? this.urgent : this.others).push(run);
    this.deferSlice();
  }

  /** Makes sure that `afterSlice` is called soon, for a message that was sent outside an engine run. */
  wake(): void {
    if (!this.isRunning) this.deferSlice();
  }

  private deferSlice(): void {
    if (this.isDeferred) return;
    this.isDeferred = true;
    this.defer(this.runSlice);
  }

  /** A run that is requested in the meantime belongs to a later slice. */
  private readonly runSlice = (): void => {
    this.isDeferred = false;
    this.isRunning = true;
    try {
      this.runDue();
    } finally {
      this.isRunning = false;
      if (this.urgent.length + this.others.length > 0) this.deferSlice();
    }
    this.afterSlice();
  };

  private runDue(): void {
    const { clock, urgent, others } = this;
    let left = others.length;
    if (urgent.length + left > 0) this.runsPerSlice += (urgent.length + left - this.runsPerSlice) / AVERAGED_SLICES;
    for (let count = urgent.length; count > 0; count -= 1) urgent.shift()?.();
    if (left === 0) return;
    const startMs = clock.nowMs();
    const endMs = startMs + this.budget.sliceMs('raftGroups');
    let nowMs = startMs;
    for (; left > 0 && nowMs < endMs; left -= 1) {
      others.shift()?.();
      nowMs = clock.nowMs();
    }
    this.budget.spend('raftGroups', nowMs - startMs);
  }
}

/** Approximate number of slices that `runsPerSlice` averages over. */
const AVERAGED_SLICES = 8;
