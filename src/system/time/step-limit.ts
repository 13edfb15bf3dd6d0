import type { SinonClock } from './fake-libraries.js';
import { performance, setImmediate } from './real-timers.js';

export function stepLimitOf(clock: SinonClock | undefined): StepLimit | undefined {
  if (clock === undefined) return undefined;
  if (!limits.has(clock)) limits.set(clock, new StepLimit(clock));
  return limits.get(clock);
}

const limits = new WeakMap<SinonClock, StepLimit>();

/**
 * Decides when a fake clock gets no more timers during an advance. Because of heartbeats, `runAllTimers` would otherwise never end,
 * and an hour would take 200,000 steps. To the nodes, the rest of the advance is a pause of the process.
 */
class StepLimit {
  private readonly clock: SinonClock;
  private readonly runAllSteps = new Streak();
  private readonly firedTimers = new Streak();

  constructor(clock: SinonClock) {
    this.clock = clock;
    const { next } = clock;
    clock.next = () => {
      this.runAllSteps.add();
      return next.call(clock);
    };
  }

  onTimer(): void {
    this.firedTimers.add();
  }

  get isReached(): boolean {
    if (this.runAllSteps.length > RUN_ALL_STEPS_MAX) return true;
    return this.firedTimers.length > TIMERS_MAX && !this.keepsEventLoopRunning;
  }

  /** A test with such a clock may be driving a cluster through time, and rely on every step. */
  private get keepsEventLoopRunning(): boolean {
    const { attachedInterval, tickMode } = this.clock;
    const isAutomatic = tickMode === undefined ? attachedInterval !== undefined : tickMode.mode !== 'manual';
    return isAutomatic || globalThis.setImmediate === setImmediate;
  }
}

/** Counts events that follow each other closely in real time. */
class Streak {
  private count = 0;
  private latestMs = 0;

  add(): void {
    this.count = this.length + 1;
    this.latestMs = performance.now();
  }

  get length(): number {
    return performance.now() - this.latestMs < GAP_MS ? this.count : 0;
  }
}

/** Enough for the retries of a call, and well below the 1,000 steps at which Sinon reports an endless loop. */
const RUN_ALL_STEPS_MAX = 100;
/** About a minute in the life of a small cluster. */
const TIMERS_MAX = 3_000;
const GAP_MS = 250;
