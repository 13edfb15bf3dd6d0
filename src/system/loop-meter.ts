import { createHistogram, performance } from 'node:perf_hooks';
import type { Clock, LoopDelay, LoopMeter } from '../base/index.js';
import { measuringClock } from './clock.js';

/**
 * Measures event-loop delay as the lateness of a timer, from the first call of `delayMs` on. The timer fires every 20 ms
 * while the loop is loaded. Otherwise it would cause most wake-ups, so it fires every 250 ms, and a shorter stall may be
 * missed. Waiting for a core is not load: more samples would starve the process further.
 */
export class TimerLoopMeter implements LoopMeter {
  private readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>;
  private readonly busyMs: () => number;
  private readonly cpuMs: () => number;
  private delaysUs: ReturnType<typeof createHistogram> | undefined;
  private windowSinceMs = 0;
  private idleFromMs = 0;
  private lastLateMs = 0;
  private loadCheck = { atMs: 0, busyMs: 0, cpuMs: 0 };

  /**
   * @param busyMs how long the event loop has been busy so far
   * @param cpuMs the CPU time of the process so far
   */
  constructor(clock: TimerLoopMeter['clock'], busyMs: () => number, cpuMs: () => number) {
    this.clock = clock;
    this.busyMs = busyMs;
    this.cpuMs = cpuMs;
  }

  delayMs(nowMs: number): LoopDelay | undefined {
    const { delaysUs } = this;
    if (delaysUs === undefined) {
      this.delaysUs = createHistogram({ figures: 2 });
      this.windowSinceMs = nowMs;
      this.loadCheck = { atMs: this.clock.nowMs(), busyMs: this.busyMs(), cpuMs: this.cpuMs() };
      this.sampleAfter(INTERVAL_MS, this.loadCheck.busyMs);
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

  private sampleAfter(intervalMs: number, busyBeforeMs: number): void {
    const dueMs = this.clock.nowMs() + intervalMs;
    const sample = (): void => {
      const nowMs = this.clock.nowMs();
      const lateMs = nowMs - dueMs;
      const busyMs = this.busyMs();
      // A stall may have begun long before an idle timer was due. The busy time covers that part.
      this.record(lateMs >= INTERVAL_MS ? Math.max(lateMs, busyMs - busyBeforeMs - INTERVAL_MS) : lateMs);
      // The omitted samples keep their weight in the percentiles, with the delay that those before and after them share.
      const lastingMs = Math.min(lateMs, this.lastLateMs);
      for (let ms = 2 * INTERVAL_MS; ms <= intervalMs; ms += INTERVAL_MS) this.record(lastingMs);
      this.lastLateMs = lateMs;
      if (intervalMs === IDLE_INTERVAL_MS || nowMs - this.loadCheck.atMs >= IDLE_INTERVAL_MS)
        this.checkLoad(nowMs, busyMs);
      this.sampleAfter(nowMs < this.idleFromMs ? INTERVAL_MS : IDLE_INTERVAL_MS, busyMs);
    };
    this.clock.setTimer(intervalMs, sample, { unref: true });
  }

  private checkLoad(nowMs: number, busyMs: number): void {
    const before = this.loadCheck;
    const cpuMs = this.cpuMs();
    // The busy time includes waiting for a core, and the CPU time includes other threads.
    const workMs = Math.min(busyMs - before.busyMs, cpuMs - before.cpuMs);
    if (workMs >= LOAD_MS) this.idleFromMs = nowMs + IDLE_AFTER_MS;
    this.loadCheck = { atMs: nowMs, busyMs, cpuMs };
  }

  private record(delayMs: number): void {
    this.delaysUs?.record(Math.max(1, Math.round(delayMs * 1_000)));
  }
}

/** Nodes in the same process share it, so its window restarts for all of them together. */
export const systemLoopMeter: LoopMeter = new TimerLoopMeter(measuringClock, systemBusyMs, systemCpuMs);

/** Fake timers may replace it later. */
const eventLoopUtilization = performance.eventLoopUtilization.bind(performance);

/** How long the event loop of this process has been busy since its start, in milliseconds. */
export function systemBusyMs(): number {
  return eventLoopUtilization().active;
}

function systemCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

const INTERVAL_MS = 20;
const IDLE_INTERVAL_MS = 250;
/** A loop that works for this long within `IDLE_INTERVAL_MS` counts as loaded for the next `IDLE_AFTER_MS`. */
const LOAD_MS = 75;
const IDLE_AFTER_MS = 2_000;
const WINDOW_MS = 10_000;
