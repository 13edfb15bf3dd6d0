import { performance } from 'node:perf_hooks';
import { type LoadOptions, MeasureWindow } from './load.js';
import type { Figure } from './row.js';

/** How a fault in the middle of a measurement affected the callers of a closed loop. */
export interface OutageResult {
  readonly succeeded: number;
  readonly failed: number;
  readonly elapsedMs: number;
  /** Longest time without any successful call. */
  readonly longestGapMs: number;
  readonly latency: Figure[];
}

export interface OutageOptions extends LoadOptions {
  /** Called in the middle of the measurement. */
  readonly onHalfTime: () => void;
}

/** Runs a closed loop as `closedLoop` does, but counts failed calls instead of ending at the first one. */
export async function measureOutage(call: () => Promise<unknown>, options: OutageOptions): Promise<OutageResult> {
  const window = new MeasureWindow();
  const gaps = new GapMeter();
  let failed = 0;
  let counting = false;
  let beganMs = 0;
  const caller = async () => {
    while (!window.stopped) {
      const startMs = performance.now();
      try {
        await call();
        const nowMs = performance.now();
        window.record(nowMs - startMs);
        if (counting && !window.stopped) gaps.success(nowMs);
      } catch {
        if (counting) failed++;
        await new Promise((resolve) => setTimeout(resolve, FAILURE_PAUSE_MS));
      }
    }
  };
  const onMeasuring = () => {
    counting = true;
    beganMs = performance.now();
    gaps.success(beganMs);
    setTimeout(options.onHalfTime, options.measureMs / 2);
    options.onMeasuring?.();
  };
  const callers = Promise.all(Array.from({ length: options.concurrency }, caller));
  const { calls, elapsedMs, latency } = await window.measure(callers, { ...options, onMeasuring });
  // The last gap ends with the measurement. Callers may take longer to end.
  gaps.success(beganMs + elapsedMs);
  return { succeeded: calls, failed, elapsedMs, longestGapMs: gaps.longestMs, latency };
}

/** Measures the longest time between two successful calls. */
export class GapMeter {
  longestMs = 0;
  private lastMs: number | undefined;

  success(nowMs: number): void {
    if (this.lastMs !== undefined) this.longestMs = Math.max(this.longestMs, nowMs - this.lastMs);
    this.lastMs = nowMs;
  }
}

/** Pause after a failed call, so that calls that fail immediately do not dominate the number of failures. */
const FAILURE_PAUSE_MS = 10;
