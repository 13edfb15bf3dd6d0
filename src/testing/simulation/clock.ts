import { assert, type Clock, DeadlineHeap, type Timer } from '../../base/index.js';

export interface SimulatedClockOptions {
  /** Initial value of `nowMs`. Default 0. */
  readonly startMs?: number;
  /** Initial value of `wallMs`. Default 2026-01-01T00:00:00Z, so that tests with certificates have a fixed date. */
  readonly wallStartMs?: number;
  /**
   * Whether the code under test waits for nothing but promises and this clock: neither for `setImmediate` nor for real
   * I/O. The clock then needs few turns of the event loop, which makes large simulations faster. Default: false.
   */
  readonly isClosedWorld?: boolean;
}

/**
 * A clock whose time advances only when a test asks for it. Time jumps from one timer to the next, so a simulated hour
 * takes only as long as the code that its timers run. Timers fire in the order of their deadlines; timers with the same
 * deadline fire in the order in which they were set.
 *
 * The asynchronous methods let all pending promises settle before and after each timer, so the code under test may use
 * `await`. Do not use real I/O together with this clock, because it would end at no defined simulated time.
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

  /** Time passes while nothing runs, as in a process that was paused: the timers that are due then fire late. */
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
    let firedAtOnce = 0;
    return new Promise((resolve, reject) => {
      // Plain callbacks, because a promise for each of the many timers would take more time than some timers do.
      const turn = (): void => {
        try {
          if (predicate()) {
            resolve(true);
          } else if (this.timers.nextMs() > endMs) {
            this.atMs = endMs;
            resolve(false);
          } else {
            const beforeMs = this.atMs;
            this.step();
            firedAtOnce = this.atMs === beforeMs ? firedAtOnce + 1 : 0;
            assert(
              firedAtOnce < TIMERS_PER_INSTANT_MAX,
              'timers that do not schedule each other forever without a delay',
            );
            this.settle(turn);
          }
        } catch (error) {
          reject(error);
        }
      };
      this.settle(turn);
    });
  }
}

/**
 * Returns a function that calls back when all pending promises have settled. Both `setImmediate` and a `process.nextTick` that
 * comes from a microtask call back when the queue of microtasks is empty, and the second is much faster.
 */
function settleClosedWorld(): (then: () => void) => void {
  let settled = 0;
  return (then) => {
    settled += 1;
    if (settled % SETTLED_PER_TURN === 0) setImmediate(then);
    else void SETTLED.then(() => process.nextTick(then));
  };
}

const SETTLED = Promise.resolve();
/** So many times does the clock let promises settle before the event loop does its other work. */
const SETTLED_PER_TURN = 100;

/** No useful simulation fires so many timers at one time. An endless loop reaches this number within seconds. */
const TIMERS_PER_INSTANT_MAX = 1_000_000;
