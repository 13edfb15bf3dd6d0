import { createHistogram, performance } from 'node:perf_hooks';
import type { Clock, LoopDelay, LoopMeter } from '../base/index.js';
import { systemClock } from './clock.js';

/**
 * Measures event-loop delay as the lateness of a timer, from the first call of `delayMs` on. The timer fires every 20 ms,
 * and every 250 ms while the loop is idle, where it would cause most wake-ups. So a single stall of an idle loop may be
 * missed if it is shorter than that.
 */
export class TimerLoopMeter implements LoopMeter {
  private readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>;
  private readonly busyMs: () => number;
  private delaysUs: ReturnType<typeof createHistogram> | undefined;
  private windowSinceMs = 0;
  private idleFromMs = 0;

  /** @param busyMs how long the event loop has been busy so far */
  constructor(clock: TimerLoopMeter['clock'], busyMs: () => number) {
    this.clock = clock;
    this.busyMs = busyMs;
  }

  delayMs(nowMs: number): LoopDelay | undefined {
    const { delaysUs } = this;
    if (delaysUs === undefined) {
      this.delaysUs = createHistogram({ figures: 2 });
      this.windowSinceMs = nowMs;
      this.sampleAfter(INTERVAL_MS);
      return undefined;
    }
    if (delaysUs.count === 0) return undefined;
    const delay = {
      p50Ms: delaysUs.percentile(50) / 1_000,
      p99Ms: delaysUs.percentile(99) / 1_000,
      maxMs: delaysUs.max / 1_000,
    };
    if (nowMs - this.windowSinceMs >= WINDOW_MS) {
      delaysUs.reset();
      // The next sample may be a whole idle interval away, and other readers need a result before it.
      this.record(delay.p50Ms);
      this.windowSinceMs = nowMs;
    }
    return delay;
  }

  private sampleAfter(intervalMs: number): void {
    const dueMs = this.clock.nowMs() + intervalMs;
    const busyBeforeMs = this.busyMs();
    const sample = (): void => {
      const nowMs = this.clock.nowMs();
      const lateMs = nowMs - dueMs;
      const busyMs = this.busyMs() - busyBeforeMs;
      const isLate = lateMs >= INTERVAL_MS;
      // A stall may have begun long before an idle timer was due. The busy time covers that part.
      this.record(isLate ? Math.max(lateMs, busyMs - INTERVAL_MS) : lateMs);
      // Idle time keeps its weight in the percentiles.
      for (let ms = 2 * INTERVAL_MS; ms <= intervalMs; ms += INTERVAL_MS) this.record(0);
      if (isLate || busyMs >= BUSY_MS) this.idleFromMs = nowMs + IDLE_AFTER_MS;
      this.sampleAfter(nowMs < this.idleFromMs ? INTERVAL_MS : IDLE_INTERVAL_MS);
    };
    this.clock.setTimer(intervalMs, sample, { unref: true });
  }

  private record(delayMs: number): void {
    this.delaysUs?.record(Math.max(1, Math.round(delayMs * 1_000)));
  }
}

/** Nodes in the same process share it, so its window restarts for all of them together. */
export const systemLoopMeter: LoopMeter = new TimerLoopMeter(systemClock, systemBusyMs);

/** How long the event loop of this process has been busy since its start, in milliseconds. */
export function systemBusyMs(): number {
  return performance.eventLoopUtilization().active;
}

const INTERVAL_MS = 20;
const IDLE_INTERVAL_MS = 250;
/** The loop is idle when it has done less work than this between any two samples for `IDLE_AFTER_MS`. */
const BUSY_MS = 15;
const IDLE_AFTER_MS = 2_000;
const WINDOW_MS = 10_000;
