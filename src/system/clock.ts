import type { Clock, Timer } from '../base/index.js';
import { readSchedulerTimes } from './scheduler-times.js';

/** The clocks of the operating system and the timers of Node.js. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  wallMs: () => Date.now(),
  defer: (run) => void setImmediate(run),
  idleMs: () => performance.nodeTiming.idleTime,
  schedulerTimes: readSchedulerTimes,
  setTimer(delayMs, fire, options): Timer {
    let handle: NodeJS.Timeout;
    const arm = (leftMs: number) => {
      // Node.js fires a timer immediately if its delay exceeds the maximum, so such a delay is split.
      if (leftMs > DELAY_MS_MAX) handle = setTimeout(arm, DELAY_MS_MAX, leftMs - DELAY_MS_MAX);
      else handle = setTimeout(fire, leftMs);
      if (options?.unref === true) handle.unref();
    };
    // Newer versions of Node.js print a warning for a negative delay.
    // All versions drop the fraction, so the timer would fire before its deadline, and its owner would need a second one.
    arm(Math.max(0, Math.ceil(delayMs)));
    return { cancel: () => clearTimeout(handle) };
  },
};

/** The longest delay of a timer in Node.js, which is 24.8 days. */
const DELAY_MS_MAX = 0x7fff_ffff;
