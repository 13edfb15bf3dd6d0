import { performance as nodePerformance } from 'node:perf_hooks';
import { blocks, type Clock, type Timer } from '../base/index.js';
import { readSchedulerTimes } from './scheduler-times.js';
import { WallTime } from './time/readings.js';
import { clearTimeout, hrtime, performance, realDateMs, setImmediate, setTimeout } from './time/real-timers.js';
import { DELAY_MS_MAX, monotonicTime, SystemTimer } from './time/system-timer.js';

const { nodeTiming } = nodePerformance;

/** The clocks of the operating system and the timers of Node.js. A test's fake timers can advance it, but cannot stop it. */
export const systemClock: Clock = {
  nowMs: monotonicTime.nowMs,
  wallMs: new WallTime().wallMs,
  defer(run): void {
    if (globalThis.setImmediate === setImmediate) setImmediate(run);
    else deferOnBoth(run);
  },
  idleMs: () => nodeTiming.idleTime,
  schedulerTimes: readSchedulerTimes,
  forHandshakes(): Pick<Clock, 'nowMs' | 'wallMs' | 'setTimer'> {
    // A test that leaves `setImmediate` real, or derives its own clock from this one, has chosen what to fake.
    return this === systemClock && globalThis.setImmediate !== setImmediate ? measuringClock : this;
  },
  forSuspends(): Pick<Clock, 'nowMs' | 'wallMs'> {
    return this === systemClock ? { nowMs: () => Number(hrtime.bigint()) / 1e6, wallMs: realDateMs } : this;
  },
  setTimer(delayMs, fire, options): Timer {
    // Node.js drops the fraction, so the timer would fire before its deadline, and its owner would need a second one.
    const timer = new SystemTimer(Math.max(0, Math.ceil(delayMs)), fire, options);
    return { cancel: () => timer.cancel() };
  },
};

/** A clock for measuring this process, which a test's fake timers do not affect. Its timers do not keep the process alive. */
export const measuringClock: Pick<Clock, 'nowMs' | 'wallMs' | 'setTimer'> = {
  nowMs: () => performance.now(),
  wallMs: realDateMs,
  setTimer(delayMs, fire): Timer {
    const timer = setTimeout(fire, Math.min(delayMs, DELAY_MS_MAX)).unref();
    return { cancel: () => clearTimeout(timer) };
  },
};

// The pool is in a pure module, which cannot import a clock. Its timer may outlive all nodes, so a test must not see it.
blocks.trimWith(measuringClock);

/**
 * The date against which certificates are checked. A test that leaves `setImmediate` real has chosen what to fake, and can advance
 * the date to expire them. Any other fake date is ignored, as it is by the TLS libraries.
 */
export function certificateDateMs(clock: Pick<Clock, 'wallMs'>): number {
  if (clock !== systemClock) return clock.wallMs();
  return globalThis.setImmediate === setImmediate ? Math.max(realDateMs(), clock.wallMs()) : realDateMs();
}

/** Calls `run` from a real immediate or a test's fake one, whichever comes first. */
function deferOnBoth(run: () => void): void {
  let hasRun = false;
  const runOnce = (): void => {
    if (hasRun) return;
    hasRun = true;
    run();
  };
  setImmediate(runOnce);
  globalThis.setImmediate?.(runOnce);
}
