import { CommandFailure } from '../failure.js';
import type { SweepLoads } from '../input/flags.js';
import { formatCount } from '../output/format.js';
import { offerLoad } from './offer-load.js';
import { type ErrorCount, type Latencies, LoadRecord } from './record.js';
import { type LoadTarget, runLoad } from './run-load.js';
import { type RecoveryPlan, StepRecord, type StepResult } from './step-record.js';

export interface SweepPlan {
  readonly loads: SweepLoads;
  /** Maximum number of in-flight calls. */
  readonly concurrency: number;
  /** Length of each measurement, and of each observation of the recovery. */
  readonly durationMs: number;
  readonly timeoutMs: number;
}

export interface SweepTarget extends Omit<LoadTarget, 'record'> {
  readonly onProgress: (text: string) => void;
}

export interface SweepResult {
  /** Calls per second; `undefined` if the loads are rates. */
  readonly capacity: number | undefined;
  /** The steps that were completed before the signal was aborted. */
  readonly steps: readonly SweepStep[];
  /** Of all steps, including their warm-up and recovery. */
  readonly errors: readonly ErrorCount[];
}

export interface SweepStep extends StepResult {
  readonly timesCapacity: number | undefined;
}

/**
 * Offers each load in an open loop. The first is the baseline: if all its calls succeed, the rate returns to it after each
 * further load, to measure the recovery.
 *
 * @throws CommandFailure if no call succeeds while the capacity is measured
 */
export async function runSweep(plan: SweepPlan, target: SweepTarget): Promise<SweepResult> {
  const { loads, concurrency, durationMs, timeoutMs } = plan;
  const { clock, signal, onProgress } = target;
  const capacity = loads.unit === 'timesCapacity' ? await measureCapacity(plan, target) : undefined;
  const warmupMs = Math.min(WARMUP_TIMEOUTS * timeoutMs, durationMs);
  const failures = new LoadRecord();
  const call = (): Promise<unknown> =>
    target.call().catch((error: unknown) => {
      failures.failure(error);
      throw error;
    });
  const steps: SweepStep[] = [];
  let recovery: RecoveryPlan | undefined;
  for (const [index, load] of loads.values.entries()) {
    const ratePerSecond = load * (capacity ?? 1);
    const record = new StepRecord({ ratePerSecond, warmupMs, measureMs: durationMs, timeoutMs, recovery });
    onProgress(`step ${index + 1}/${loads.values.length}: ${formatRate(ratePerSecond)} calls/s`);
    await offerLoad(record.phases, { call, clock, signal, concurrency, onEnd: (ended) => record.add(ended) });
    if (signal.aborted) break;
    const result = record.result();
    steps.push({ timesCapacity: capacity === undefined ? undefined : load, ...result });
    if (index === 0 && isBaseline(result)) recovery = { ratePerSecond, durationMs, baselineMs: result.latencyMs };
  }
  return { capacity, steps, errors: failures.errorCounts() };
}

/** Whether all calls of a step succeeded, so that a recovery can be compared with it. */
export function isBaseline(step: StepResult): step is StepResult & { readonly latencyMs: Latencies } {
  return step.latencyMs !== undefined && step.failureLatencyMs === undefined && step.perSecond.unsent === 0;
}

/** Formats calls per second: `0.25`, `39.6`, `12,000`. */
export function formatRate(perSecond: number): string {
  return perSecond < 100 ? String(Number(perSecond.toPrecision(3))) : formatCount(Math.round(perSecond));
}

/**
 * Doubles the callers of a closed loop until the throughput stops growing. Any fixed number would overload a small service or
 * leave a large one idle.
 */
async function measureCapacity(plan: SweepPlan, { call, clock, signal, onProgress }: SweepTarget): Promise<number> {
  const durationMs = PROBE_SHARE * plan.durationMs;
  let capacity = 0;
  let flatProbes = 0;
  for (let concurrency = 1; concurrency <= plan.concurrency && flatProbes < FLAT_PROBES_MAX; concurrency *= 2) {
    onProgress(`measuring the capacity: concurrency ${formatCount(concurrency)}`);
    const record = new LoadRecord();
    const { elapsedMs } = await runLoad(
      { concurrency, durationMs, ratePerSecond: undefined },
      { call, record, clock, signal },
    );
    if (signal.aborted) break;
    const throughput = (1_000 * record.calls) / Math.max(elapsedMs, 1);
    flatProbes = throughput > GROWTH_MIN * capacity ? 0 : flatProbes + 1;
    capacity = Math.max(capacity, throughput);
    if (capacity === 0) {
      const cause = record.errorCounts()[0]?.message ?? 'raise --duration';
      throw new CommandFailure(`cannot measure the capacity, because no call succeeded: ${cause}`);
    }
    // Twice as many callers would miss the timeout, and leave a backlog for the first step.
    if (flatProbes > 0 && 2 * record.percentileMs(50) > plan.timeoutMs) break;
  }
  return capacity;
}

/** At 1.5 times the capacity, the delay of a FIFO queue reaches the timeout after 3 times that long. */
const WARMUP_TIMEOUTS = 3;
const PROBE_SHARE = 0.2;
const GROWTH_MIN = 1.1;
/** One probe without growth may be noise. */
const FLAT_PROBES_MAX = 2;
