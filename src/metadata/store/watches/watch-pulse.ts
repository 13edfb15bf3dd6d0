import type { Clock, Timer } from '../../../base/index.js';

/** Calls all watches of a director in regular intervals, so that thousands of them need one timer. */
export class WatchPulse {
  private readonly clock: Clock;
  private readonly everyMs: number;
  private readonly listeners = new Set<() => void>();
  private timer: Timer | undefined;
  /** The watches whose turn comes later in this interval. */
  private rest: Iterator<() => void> | undefined;
  /** How many of them may still be called. `rest` includes watches that are added meanwhile, and so might never end. */
  private restCount = 0;

  constructor(clock: Clock, everyMs: number) {
    this.clock = clock;
    this.everyMs = everyMs;
  }

  /** Calls `listener` in every interval. Returns a function that ends this. */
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

  /** Thousands of watches take tens of milliseconds, so some are called in each turn of the event loop. */
  private readonly callSome = (): void => {
    for (let called = 0; called < CALLED_PER_TURN; called += 1) {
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

const CALLED_PER_TURN = 200;
