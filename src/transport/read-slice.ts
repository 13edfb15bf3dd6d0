import type { Clock, LoopBudget } from '../base/index.js';

/**
 * Limits how long a connection reads per event-loop iteration. It reads the clock only every few kilobytes, because so
 * few bytes are usually handled quickly. Handlers that did slow work call `check`.
 */
export class ReadSlice {
  /** Whether the time is used up for this event-loop iteration. */
  isOver = false;
  spentMs = 0;
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private bytes = 0;
  private startedMs = 0;

  constructor(clock: Clock, budget: LoopBudget) {
    this.clock = clock;
    this.budget = budget;
  }

  /** Whether so little is used that the next iteration may continue with the rest, without a `reset`. */
  get mayCarryOver(): boolean {
    return this.spentMs < CARRY_OVER_SHARE * this.budget.sliceMs('streamReads');
  }

  /** Starts a new iteration. */
  reset(): void {
    this.isOver = false;
    this.spentMs = 0;
    this.bytes = 0;
  }

  /** Reading starts. It may start and end several times in an iteration. */
  begin(): void {
    this.startedMs = this.clock.nowMs();
  }

  /** `bytes` have been read and handled. */
  onRead(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes >= CLOCK_BYTES) this.check();
  }

  /** Reads the clock, and returns whether the slice is used up. */
  check(): boolean {
    this.bytes = 0;
    this.isOver ||= this.spentMs + this.clock.nowMs() - this.startedMs >= this.budget.sliceMs('streamReads');
    return this.isOver;
  }

  /** Reading ends. */
  end(): void {
    this.spentMs += this.clock.nowMs() - this.startedMs;
  }
}

/** The clock is read after this many bytes. */
const CLOCK_BYTES = 4_096;
const CARRY_OVER_SHARE = 0.5;
