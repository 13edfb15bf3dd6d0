import type { Clock, Timer } from '../../../base/index.js';

/** Ticks all watches of a director at a regular interval, so that thousands of them share one timer. */
export class WatchTicker {
  private readonly clock: Clock;
  private readonly everyMs: number;
  private readonly listeners = new Set<() => void>();
  private timer: Timer | undefined;
  /** The watches still to be called in this interval. */
  private remaining: Iterator<() => void> | undefined;
  /** How many of them may still be called. `remaining` includes watches that are added meanwhile, and so might never end. */
  private remainingCount = 0;

  constructor(clock: Clock, everyMs: number) {
    this.clock = clock;
    this.everyMs = everyMs;
  }

  /** Calls `listener` in every interval. Returns a function that removes it. */
  add(listener: () => void): () => void {
    this.listeners.add(listener);
    this.timer ??= this.arm();
    return () => {
      this.listeners.delete(listener);
      if (this.listeners.size > 0) return;
      this.timer?.cancel();
      this.timer = undefined;
    };
  }

  private arm(): Timer {
    return this.clock.setTimer(this.everyMs, () => this.beat(), { unref: true });
  }

  private beat(): void {
    this.timer = this.arm();
    if (this.remaining !== undefined) return;
    this.remaining = this.listeners.values();
    this.remainingCount = this.listeners.size;
    this.callSome();
  }

  /** Thousands of watches take tens of milliseconds, so they are spread over several event-loop iterations. */
  private readonly callSome = (): void => {
    for (let called = 0; called < CALLS_PER_ITERATION; called += 1) {
      const next = this.remainingCount-- > 0 ? this.remaining?.next() : undefined;
      if (next === undefined || next.done === true) {
        this.remaining = undefined;
        return;
      }
      next.value();
    }
    this.clock.setTimer(0, this.callSome, { unref: true });
  };
}

const CALLS_PER_ITERATION = 200;
