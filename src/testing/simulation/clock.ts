import { assert, type Clock, DeadlineHeap, type Timer } from '../../base/index.js';
import { nextTick, setImmediate } from '../../system/index.js';

export interface SimulatedClockOptions {
  /** Initial value of `nowMs`. Default 0. */
  readonly startMs?: number;
  /** Initial value of `wallMs`. Default 2026-01-01T00:00:00Z, so that tests with certificates have a fixed date. */
  readonly wallStartMs?: number;
  /**
   * Whether the code under test waits only for promises and this clock, not for `setImmediate` or real I/O. The clock
   * then needs few event-loop iterations, which makes large simulations faster. Default: false.
   */
  readonly isClosedWorld?: boolean;
}

/**
 * A virtual clock that advances only when a test advances it. Time jumps from one timer to the next, so a simulated
 * hour takes only as long as the code that its timers run. Timers fire in deadline order; timers with the same deadline
 * fire in the order in which they were set.
 *
 * The asynchronous methods let all pending promises settle before and after each timer, so the code under test may use
 * `await`. Do not use real I/O with this clock, because it would complete at an arbitrary simulated time.
 */
export class SimulatedClock implements Clock {
  private readonly timers = new DeadlineHeap<() => void>();
  private readonly startMs: number;
  private readonly wallStartMs: number;
  private atMs: number;
  /** Calls back when all pending promises have settled. */
  private readonly settle: (then: () => void) => void;

  constructor(options: SimulatedClockOptions = {}) {
    this.startMs = options.startMs ?? 0;
    this.wallStartMs = options.wallStartMs ?? Date.UTC(2026, 0, 1);
    this.atMs = this.startMs;
    this.settle = options.isClosedWorld === true ? settleClosedWorld() : setImmediate;
  }

  nowMs(): number {
    return this.atMs;
  }

  wallMs(): number {
    return this.wallStartMs + (this.atMs - this.startMs);
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    assert(!Number.isNaN(delayMs), 'a delay in milliseconds, not NaN');
    const entry = this.timers.add(this.atMs + Math.max(0, delayMs), fire);
    return { cancel: () => void this.timers.remove(entry) };
  }

  /**
   * Calls `run` at the current simulated time, after the timers that are already due, as `setImmediate` does in real
   * time.
   */
  defer(run: () => void): void {
    this.timers.add(this.atMs, run);
  }

  /** Number of timers that are set and have not fired yet. */
  get timersPending(): number {
    return this.timers.size;
  }

  /** Deadline of the next timer, or `Infinity` when none is set. */
  nextTimerMs(): number {
    return this.timers.nextMs();
  }

  /** Advances to the next timer and fires it, but lets no promises settle. Returns false when no timer is set. */
  step(): boolean {
    const due = this.timers.pop();
    if (due === undefined) return false;
    this.atMs = Math.max(this.atMs, due.deadlineMs);
    due.value();
    return true;
  }

  /** Advances time without running anything, as in a paused process. Timers that become due fire late. */
  standStill(ms: number): void {
    this.atMs += ms;
  }

  /** Advances time by `ms`, fires the timers that are due, and lets promises settle. Rejects when a timer throws. */
  async advance(ms: number): Promise<void> {
    await this.runUntil(() => false, ms);
  }

  /**
   * Advances time until `predicate` returns true, but at most by `maxMs`. The predicate is called at the start and
   * after each timer. Resolves to true when it holds. Otherwise time has advanced by exactly `maxMs`.
   */
  runUntil(predicate: () => boolean, maxMs: number): Promise<boolean> {
    const endMs = this.atMs + maxMs;
    let firedThisInstant = 0;
    return new Promise((resolve, reject) => {
      // Uses plain callbacks, because a promise per timer would cost more than some timers do.
      const iterate = (): void => {
        try {
          if (predicate()) {
            resolve(true);
          } else if (this.timers.nextMs() > endMs) {
            this.atMs = endMs;
            resolve(false);
          } else {
            const beforeMs = this.atMs;
            this.step();
            firedThisInstant = this.atMs === beforeMs ? firedThisInstant + 1 : 0;
            assert(
              firedThisInstant < TIMERS_PER_INSTANT_MAX,
              'timers that do not schedule each other forever without a delay',
            );
            this.settle(iterate);
          }
        } catch (error) {
          reject(error);
        }
      };
      this.settle(iterate);
    });
  }
}

/**
 * Returns a function that calls back when all pending promises have settled. Both `setImmediate` and a
 * `process.nextTick` scheduled from a microtask call back when the microtask queue is empty, and the second is much
 * faster.
 */
function settleClosedWorld(): (then: () => void) => void {
  let settled = 0;
  return (then) => {
    settled += 1;
    if (settled % SETTLES_PER_YIELD === 0) setImmediate(then);
    else void SETTLED.then(() => nextTick(then));
  };
}

const SETTLED = Promise.resolve();
/** The clock yields to the event loop after letting promises settle this many times. */
const SETTLES_PER_YIELD = 100;

/** No useful simulation fires this many timers at one instant. An infinite loop reaches the number within seconds. */
const TIMERS_PER_INSTANT_MAX = 1_000_000;
