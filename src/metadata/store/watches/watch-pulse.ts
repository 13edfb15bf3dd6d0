import type { Clock, Timer } from '../../../base/index.js';

/** Ticks all watches of a director at a regular interval, so that thousands of them share one timer. */
export class WatchPulse {
  private readonly clock: Clock;
  private readonly everyMs: number;
  private readonly listeners = new Set<() => void>();
  private timer: Timer | undefined;
  /** The watches still to be called in this interval. */
  private rest: Iterator<() => void> | undefined;
  /** How many of them may still be called. `rest` includes watches that are added meanwhile, and so might never end. */
  private restCount = 0;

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
    if (this.rest !== undefined) return;
    this.rest = this.listeners.values();
    this.restCount = this.listeners.size;
    this.callSome();
  }

  /** Thousands of watches take tens of milliseconds, so they are spread over several event-loop iterations. */
  private readonly callSome = (): void => {
    for (let called = 0; called < CALLS_PER_ITERATION; called += 1) {
      const next = this.restCount-- > 0 ? this.rest?.next() : undefined;
      if (next === undefined || next.done === true) {
        this.rest = undefined;
        return;
      }
      next.value();
    }
    this.clock.setTimer(0, this.callSome, { unref: true });
  };
}

const CALLS_PER_ITERATION = 200;
