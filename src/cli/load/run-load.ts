import { setTimeout as delay } from 'node:timers/promises';
import type { LoadRecord } from './record.js';

export interface LoadPlan {
  /** Closed loop: the number of concurrent calls. Open loop: their maximum. */
  readonly concurrency: number;
  readonly durationMs: number;
  /**
   * Open loop: calls started per second, whether or not earlier ones have ended. `undefined` selects the closed loop.
   */
  readonly ratePerSecond: number | undefined;
}

export interface LoadTarget {
  readonly call: () => Promise<unknown>;
  readonly record: LoadRecord;
  readonly clock: LoadClock;
  /** Ends the test early when it is aborted. */
  readonly signal: AbortSignal;
}

export interface LoadOutcome {
  readonly elapsedMs: number;
  /** Open loop: calls that were due but never sent, because `concurrency` calls were in flight. */
  readonly unsent: number;
}

/** Runs a load test. It resolves when the last call has ended. */
export async function runLoad(plan: LoadPlan, target: LoadTarget): Promise<LoadOutcome> {
  return plan.ratePerSecond === undefined
    ? await closedLoop(plan, target)
    : await openLoop(plan, plan.ratePerSecond, target);
}

/**
 * Each caller starts its next call when the previous one has ended. This measures the throughput at a given
 * concurrency.
 */
async function closedLoop({ concurrency, durationMs }: LoadPlan, target: LoadTarget): Promise<LoadOutcome> {
  const { call, record, clock, signal } = target;
  const startMs = clock.nowMs();
  const endMs = startMs + durationMs;
  const caller = async (): Promise<void> => {
    let sentMs = clock.nowMs();
    while (sentMs < endMs && !signal.aborted) {
      try {
        await call();
        const nowMs = clock.nowMs();
        record.success(nowMs - sentMs);
        sentMs = nowMs;
      } catch (error) {
        record.failure(error);
        // Without a pause, calls that fail immediately would block the event loop.
        await clock.sleep(PAUSE_AFTER_FAILURE_MS, signal);
        sentMs = clock.nowMs();
      }
    }
  };
  await Promise.all(Array.from({ length: concurrency }, caller));
  return { elapsedMs: clock.nowMs() - startMs, unsent: 0 };
}

/**
 * Calls are due at regular intervals, and latency is measured from the moment a call was due, even when it was sent
 * later. So a stall counts for every call that it delayed. This avoids coordinated omission.
 */
async function openLoop(plan: LoadPlan, ratePerSecond: number, target: LoadTarget): Promise<LoadOutcome> {
  const { call, record, clock, signal } = target;
  const startMs = clock.nowMs();
  const schedule = new DueTimes(startMs, ratePerSecond, plan.durationMs);
  const running = new Set<Promise<void>>();
  const send = async (dueMs: number): Promise<void> => {
    try {
      await call();
      record.success(clock.nowMs() - dueMs);
    } catch (error) {
      record.failure(error);
    }
  };
  for (;;) {
    const nowMs = clock.nowMs();
    while (running.size < plan.concurrency) {
      const dueMs = schedule.next(nowMs);
      if (dueMs === undefined) break;
      const sent: Promise<void> = send(dueMs).finally(() => running.delete(sent));
      running.add(sent);
    }
    if (signal.aborted || schedule.ended(nowMs)) break;
    await clock.sleep(TICK_MS, signal);
  }
  const unsent = schedule.countOverdue(clock.nowMs());
  await Promise.all(running);
  return { elapsedMs: clock.nowMs() - startMs, unsent };
}

/** The schedule of an open loop: when each call is due. */
export class DueTimes {
  private readonly startMs: number;
  private readonly intervalMs: number;
  private readonly endMs: number;
  private readonly count: number;
  /** Number of calls that `next` has returned. */
  private started = 0;

  constructor(startMs: number, ratePerSecond: number, durationMs: number) {
    this.startMs = startMs;
    this.intervalMs = 1_000 / ratePerSecond;
    this.endMs = startMs + durationMs;
    this.count = Math.max(1, Math.floor(durationMs / this.intervalMs));
  }

  /** The due time of the next call, which the caller must then start; `undefined` when none is due by `nowMs`. */
  next(nowMs: number): number | undefined {
    const dueMs = this.startMs + this.started * this.intervalMs;
    if (this.started === this.count || dueMs > nowMs) return undefined;
    this.started += 1;
    return dueMs;
  }

  /** When the next call is due or, after the last call, the schedule ends. */
  get nextEventMs(): number {
    return this.started === this.count ? this.endMs : this.startMs + this.started * this.intervalMs;
  }

  /** Number of calls that are due by `nowMs` and have not been returned by `next`. */
  countOverdue(nowMs: number): number {
    const due = Math.floor((Math.min(nowMs, this.endMs) - this.startMs) / this.intervalMs) + 1;
    return Math.max(0, Math.min(due, this.count) - this.started);
  }

  ended(nowMs: number): boolean {
    return nowMs >= this.endMs;
  }
}

/** The source of time for a load test; unit tests replace it. */
export interface LoadClock {
  nowMs(): number;
  /** Resolves after at least `durationMs`, or as soon as `signal` is aborted. */
  sleep(durationMs: number, signal?: AbortSignal): Promise<void>;
}

const PAUSE_AFTER_FAILURE_MS = 10;
/** How often an open loop checks for calls that are due. */
export const TICK_MS = 1;
export const systemLoadClock: LoadClock = {
  nowMs: () => performance.now(),
  sleep: (durationMs, signal) =>
    delay(durationMs, undefined, signal === undefined ? {} : { signal }).then(
      () => undefined,
      () => undefined,
    ),
};
