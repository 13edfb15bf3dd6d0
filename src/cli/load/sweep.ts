import { CommandFailure } from '../failure.js';
import type { SweepLoads } from '../input/flags.js';
import { formatCount } from '../output/format.js';
import { formatRate } from './figures.js';
import { measureLoad } from './measure-load.js';
import { type ErrorCount, type Latencies, LoadRecord } from './record.js';
import { type LoadPlan, type LoadTarget, type RunCall, runLoad } from './run-load.js';
import { type RecoveryPlan, StepRecord, type StepResult } from './step-record.js';

export interface SweepPlan extends Pick<LoadPlan, 'concurrency' | 'graceMs'> {
  readonly loads: SweepLoads;
  /** Length of each measurement, and of each observation of the recovery. */
  readonly durationMs: number;
  readonly timeoutMs: number;
  /** Of each step. Default: long enough for the queues to fill. */
  readonly warmupMs?: number | undefined;
}

export interface SweepTarget extends Omit<LoadTarget, 'onPhaseEnd'> {
  readonly onProgress: (text: string) => void;
  /** Called when a step begins, with a short name of its load. */
  readonly onStep: (load: string) => void;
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
  const { loads, concurrency, durationMs, timeoutMs, graceMs } = plan;
  const { call, clock, signal, onProgress } = target;
  const capacity = loads.unit === 'timesCapacity' ? await measureCapacity(plan, target) : undefined;
  const { warmupMs = Math.min(WARMUP_TIMEOUTS * timeoutMs, durationMs) } = plan;
  const failures = new LoadRecord({ ended: signal });
  const steps: SweepStep[] = [];
  let recovery: RecoveryPlan | undefined;
  for (const [index, load] of loads.values.entries()) {
    const ratePerSecond = load * (capacity ?? 1);
    const record = new StepRecord({ ratePerSecond, warmupMs, measureMs: durationMs, timeoutMs, recovery });
    onProgress(`step ${index + 1}/${loads.values.length}: ${formatRate(ratePerSecond)} calls/s`);
    target.onStep(capacity === undefined ? `${formatRate(load)}/s` : `${load}x`);
    const onEnd = (ended: RunCall): void => {
      const { startMs, endMs, outcome } = ended;
      record.add({ dueMs: startMs, endMs, outcome });
      if (outcome !== 'successful' && outcome !== 'unsent') failures.failure(ended.error);
      target.onEnd(ended);
    };
    // A call that waited for a slot would add load to the recovery.
    await runLoad({ phases: record.phases, concurrency, skipsWhenFull: true, graceMs }, { call, clock, signal, onEnd });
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

/**
 * Doubles the callers of a closed loop until the throughput stops growing. Any fixed number would overload a small service or
 * leave a large one idle.
 */
async function measureCapacity(plan: SweepPlan, target: SweepTarget): Promise<number> {
  const { signal, onProgress } = target;
  const durationMs = PROBE_SHARE * plan.durationMs;
  let capacity = 0;
  let flatProbes = 0;
  for (let concurrency = 1; concurrency <= plan.concurrency && flatProbes < FLAT_PROBES_MAX; concurrency *= 2) {
    onProgress(`measuring the capacity: concurrency ${formatCount(concurrency)}`);
    const record = new LoadRecord();
    const probe = { concurrency, durationMs, ratePerSecond: undefined, graceMs: plan.graceMs };
    const { perSecond: throughput } = (await measureLoad(probe, { ...target, record })).throughput;
    if (signal.aborted) break;
    flatProbes = throughput > GROWTH_MIN * capacity ? 0 : flatProbes + 1;
    capacity = Math.max(capacity, throughput);
    if (capacity === 0) {
      const cause = record.errorCounts()[0]?.message ?? 'raise --duration';
      throw new CommandFailure(`cannot measure the capacity, because no call succeeded: ${cause}`);
    }
    // Twice as many callers would miss the timeout, and leave a backlog for the first step.
    if (flatProbes > 0 && 2 * record.latencies.percentileMs(50) > plan.timeoutMs) break;
  }
  return capacity;
}

/** At 1.5 times the capacity, the delay of a FIFO queue reaches the timeout after 3 times that long. */
const WARMUP_TIMEOUTS = 3;
const PROBE_SHARE = 0.2;
const GROWTH_MIN = 1.1;
/** One probe without growth may be noise. */
const FLAT_PROBES_MAX = 2;
