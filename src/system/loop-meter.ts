import { type IntervalHistogram, monitorEventLoopDelay, performance } from 'node:perf_hooks';
import type { LoopDelay, LoopMeter } from '../base/index.js';

/**
 * Measures this process's event-loop delay with a Node.js timer that fires every 20 ms. Nodes in the same process share
 * the histogram, so it resets for all of them together.
 */
export const systemLoopMeter: LoopMeter = {
  delayMs(nowMs): LoopDelay | undefined {
    if (histogram === undefined) {
      histogram = monitorEventLoopDelay({ resolution: RESOLUTION_MS });
      histogram.enable();
      windowSinceMs = nowMs;
      return undefined;
    }
    if (histogram.count === 0) return undefined;
    const delay = {
      p50Ms: loopDelayMs(histogram.percentile(50)),
      p99Ms: loopDelayMs(histogram.percentile(99)),
      maxMs: loopDelayMs(histogram.max),
    };
    if (nowMs - windowSinceMs >= WINDOW_MS) {
      histogram.reset();
      windowSinceMs = nowMs;
    }
    return delay;
  },
};

/** How long the event loop of this process has been busy since its start, in milliseconds. */
export function systemBusyMs(): number {
  return performance.eventLoopUtilization().active;
}

let histogram: IntervalHistogram | undefined;
let windowSinceMs = 0;

/** The histogram records the intervals between timer callbacks. */
function loopDelayMs(betweenNs: number): number {
  return Math.max(0, betweenNs / 1e6 - RESOLUTION_MS);
}

const RESOLUTION_MS = 20;
const WINDOW_MS = 10_000;
