import { performance } from 'node:perf_hooks';
import { LatencyRecorder } from './latency.js';
import type { Figure } from './row.js';

export interface LoadOptions {
  /** Closed loop: number of in-flight calls. Open loop: the maximum. */
  readonly concurrency: number;
  /** Calls in this time are not measured, so that connections, the JIT compiler and caches can settle. */
  readonly warmupMs: number;
  readonly measureMs: number;
  /** Called at the end of the warm-up, when the measurement begins. */
  readonly onMeasuring?: (() => void) | undefined;
}

export interface LoadResult {
  readonly calls: number;
  readonly elapsedMs: number;
  /** CPU time of this process, user and system, during the measurement. */
  readonly cpuUs: number;
  readonly latency: Figure[];
  /** The complete latency histogram, for {@link mergeLoads}. */
  readonly histogram: string;
}

/** A closed loop passes the index of the caller. */
type Call = (caller?: number) => Promise<unknown>;

/**
 * Runs a closed loop: each of `concurrency` callers starts its next call when its previous one has ended. This measures
 * the capacity of a system. A stall counts only once for each caller, so use {@link openLoop} to measure latency at a
 * given load.
 *
 * @throws the error of the first call that fails
 */
export async function closedLoop(call: Call, options: LoadOptions): Promise<LoadResult> {
  const window = new MeasureWindow();
  const caller = async (_: unknown, index: number) => {
    while (!window.stopped) {
      const startMs = performance.now();
      await call(index);
      window.record(performance.now() - startMs);
    }
  };
  const callers = Promise.all(Array.from({ length: options.concurrency }, caller));
  return window.measure(callers, options);
}

/**
 * Runs an open loop: calls are due at regular intervals, whether or not earlier ones have ended. Latency is measured
 * from the moment a call was due, so a stall counts for every call that it delayed. This avoids coordinated omission.
 * At most `concurrency` calls are in flight.
 *
 * @throws the error of the first call that fails
 */
export async function openLoop(call: Call, options: LoadOptions, ratePerSecond: number): Promise<LoadResult> {
  const window = new MeasureWindow();
  const schedule = new OpenSchedule(ratePerSecond, performance.now());
  const one = async (dueMs: number) => {
    await call();
    window.record(performance.now() - dueMs);
  };
  const pump = new Promise<void>((resolve, reject) => {
    let outstanding = 0;
    const iterate = () => {
      if (window.stopped) {
        if (outstanding === 0) resolve();
        else setImmediate(iterate);
        return;
      }
      const nowMs = performance.now();
      while (outstanding < options.concurrency) {
        const dueMs = schedule.next(nowMs);
        if (dueMs === undefined) break;
        outstanding++;
        one(dueMs).then(() => {
          outstanding--;
        }, reject);
      }
      setImmediate(iterate);
    };
    iterate();
  });
  return window.measure(pump, options);
}

/** The schedule of an open loop: when each call is due. */
export class OpenSchedule {
  private readonly intervalMs: number;
  private readonly startMs: number;
  /** Number of calls that `next` has returned. */
  private started = 0;

  constructor(ratePerSecond: number, startMs: number) {
    this.intervalMs = 1000 / ratePerSecond;
    this.startMs = startMs;
  }

  /** The due time of the next call, which the caller must then start; `undefined` when none is due by `nowMs`. */
  next(nowMs: number): number | undefined {
    const dueMs = this.startMs + this.started * this.intervalMs;
    if (dueMs > nowMs) return undefined;
    this.started++;
    return dueMs;
  }
}

/** Records the calls that end between the warm-up and the end of the measurement. */
export class MeasureWindow {
  stopped = false;
  private counting = false;
  private readonly latency = new LatencyRecorder();

  record(latencyMs: number): void {
    if (this.counting) this.latency.record(latencyMs);
  }

  /**
   * Waits for the warm-up and the measurement while `work` runs. Then sets `stopped`, which `work` must observe, and
   * waits for it to end. Rejects as soon as `work` does.
   */
  async measure(work: Promise<unknown>, options: LoadOptions): Promise<LoadResult> {
    const timed = this.runTimes(options);
    try {
      // Without a failure, `work` ends only after `timed`.
      await Promise.race([timed, work.then(() => timed)]);
      const result = await timed;
      await work;
      return result;
    } finally {
      this.stopped = true;
    }
  }

  private async runTimes(options: LoadOptions): Promise<LoadResult> {
    await sleep(options.warmupMs);
    options.onMeasuring?.();
    const cpuBefore = process.cpuUsage();
    const startMs = performance.now();
    this.counting = true;
    await sleep(options.measureMs);
    // On a slow machine a short measurement may end before the first answer. Without any call there would be no result.
    for (let i = 0; i < 100 && this.latency.count === 0; i++) await sleep(100);
    const elapsedMs = performance.now() - startMs;
    const cpu = process.cpuUsage(cpuBefore);
    this.counting = false;
    this.stopped = true;
    return {
      calls: this.latency.count,
      elapsedMs,
      cpuUs: cpu.user + cpu.system,
      latency: this.latency.figures(),
      histogram: this.latency.encode(),
    };
  }
}

/** Combines the results of several processes that measured at the same time. */
export function mergeLoads(results: readonly LoadResult[]): LoadResult {
  const merged = new LatencyRecorder();
  for (const { histogram } of results) merged.merge(histogram);
  const sum = (select: (result: LoadResult) => number) => results.reduce((total, result) => total + select(result), 0);
  return {
    calls: sum(({ calls }) => calls),
    elapsedMs: sum(({ elapsedMs }) => elapsedMs) / results.length,
    cpuUs: sum(({ cpuUs }) => cpuUs),
    latency: merged.figures(),
    histogram: merged.encode(),
  };
}

/** The figures of one measurement, beginning with the rate. */
export function figuresOf(result: LoadResult, serverCpuUs: number, rateUnit: string): Figure[] {
  if (result.calls === 0) throw new Error('no call was answered within 10 s');
  return [
    { metric: 'rps', value: result.calls / (result.elapsedMs / 1000), unit: rateUnit },
    ...result.latency,
    { metric: 'clientCpuUsPerCall', value: result.cpuUs / result.calls, unit: 'us' },
    { metric: 'serverCpuUsPerCall', value: serverCpuUs / result.calls, unit: 'us' },
  ];
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
