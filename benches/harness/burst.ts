/**
 * Short loads that begin and end with no call in flight, so that all CPU time in between belongs to their calls. The
 * loops of `load.ts` measure a window of a longer load instead, and its open loop polls, which occupies a core.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { OpenSchedule } from './load.js';

export interface Burst {
  readonly calls: number;
  readonly elapsedMs: number;
  /** Open loop: the share of the scheduled calls that had their reply when the schedule ended. */
  readonly answeredPercent?: number;
  /** Open loop: one for each scheduled call. */
  readonly latenciesMs?: readonly number[];
}

type Call = () => Promise<unknown>;

/** Each caller starts its next call when its previous one has ended. Rejects if a call fails. */
export async function closedBurst(call: Call, callers: number, durationMs: number): Promise<Burst> {
  const startMs = performance.now();
  let calls = 0;
  const caller = async () => {
    do {
      await call();
      calls++;
    } while (performance.now() - startMs < durationMs);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return { calls, elapsedMs: performance.now() - startMs };
}

/**
 * Starts the calls that are due at each tick of a timer, whether or not earlier ones have ended. If a call starts more
 * than a tick late, the excess counts as latency, which avoids coordinated omission. Rejects if a call fails.
 */
export async function openBurst(call: Call, ratePerSecond: number, durationMs: number): Promise<Burst> {
  const startMs = performance.now();
  const endMs = startMs + durationMs;
  const schedule = new OpenSchedule(ratePerSecond, startMs);
  const latenciesMs: number[] = [];
  const errors: unknown[] = [];
  let inFlight = 0;
  let answered = 0;
  const start = async (dueMs: number) => {
    const fromMs = Math.min(performance.now(), dueMs + TICK_MS);
    inFlight++;
    try {
      await call();
    } catch (error) {
      errors.push(error);
    }
    inFlight--;
    const nowMs = performance.now();
    latenciesMs.push(nowMs - fromMs);
    if (nowMs <= endMs + TICK_MS) answered++;
  };
  await new Promise<void>((resolve) => {
    const timer = setInterval(() => {
      const nowMs = Math.min(performance.now(), endMs);
      while (inFlight < IN_FLIGHT_MAX) {
        const dueMs = schedule.next(nowMs);
        if (dueMs === undefined) break;
        void start(dueMs);
      }
      if (nowMs < endMs) return;
      clearInterval(timer);
      resolve();
    }, 1);
  });
  while (inFlight > 0) await sleep(1);
  if (errors.length > 0) throw errors[0];

  const calls = latenciesMs.length;
  const drainedMs = performance.now();
  // The calls that never started have waited at least until now.
  for (let dueMs = schedule.next(endMs); dueMs !== undefined; dueMs = schedule.next(endMs)) {
    latenciesMs.push(drainedMs - dueMs);
  }
  return { calls, elapsedMs: drainedMs - startMs, answeredPercent: (100 * answered) / latenciesMs.length, latenciesMs };
}

/** The actual period of a 1 ms timer in an idle process. */
const TICK_MS = 1.2;

/** Limits the time that an overloaded system needs to drain. */
const IN_FLIGHT_MAX = 256;
