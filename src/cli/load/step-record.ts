import { type Latencies, LatencyHistogram } from './record.js';
import { type CallOutcome, type EndedCall, TIMER_JITTER_MS } from './run-load.js';
import type { Phase } from './schedule.js';

/** One offered load of a sweep. */
export interface StepPlan {
  readonly ratePerSecond: number;
  /** Load before the measurement, during which the queues fill. */
  readonly warmupMs: number;
  readonly measureMs: number;
  /** A reply that arrives later than this after its call was due counts as timed out. */
  readonly timeoutMs: number;
  readonly recovery: RecoveryPlan | undefined;
}

/** The light load that follows a step. */
export interface RecoveryPlan extends Phase {
  /** The latencies at this load before any overload. */
  readonly baselineMs: Pick<Latencies, 'p90'>;
}

export interface StepResult {
  readonly perSecond: Readonly<Record<'offered' | CallOutcome, number>>;
  /** Of successful calls; `undefined` if there were none. */
  readonly latencyMs: Latencies | undefined;
  /** Time until a call was shed, timed out or failed; `undefined` if none did. */
  readonly failureLatencyMs: Latencies | undefined;
  /** `null` if the service did not recover while it was observed; `undefined` if it was not observed. */
  readonly recoveryMs: number | null | undefined;
}

/** Evaluates the calls of one step. `flotilla loadtest` and the `overload` benchmark share it. */
export class StepRecord {
  /** The load to offer. */
  readonly phases: readonly Phase[];
  private readonly plan: StepPlan;
  private readonly counts = { successful: 0, shed: 0, timedOut: 0, failed: 0, unsent: 0 };
  private readonly successes = new LatencyHistogram();
  private readonly failures = new LatencyHistogram();
  private readonly recovery: RecoveryRecord | undefined;

  constructor(plan: StepPlan) {
    const { ratePerSecond, warmupMs, measureMs, recovery } = plan;
    const load = { ratePerSecond, durationMs: warmupMs + measureMs };
    this.plan = plan;
    this.phases = recovery === undefined ? [load] : [load, recovery];
    this.recovery = recovery === undefined ? undefined : new RecoveryRecord(recovery);
  }

  add(call: EndedCall): void {
    const { warmupMs, measureMs, timeoutMs } = this.plan;
    const loadEndMs = warmupMs + measureMs;
    const latencyMs = call.endMs - call.dueMs;
    const outcome = call.outcome === 'successful' && latencyMs > timeoutMs ? 'timedOut' : call.outcome;
    if (call.dueMs >= loadEndMs) this.recovery?.add(call.dueMs - loadEndMs, outcome, latencyMs);
    // A success counts when it ends, so a backlog that is served after the load earns nothing. A failure counts when its
    // call was due, so a long timeout does not hide it.
    const countedMs = outcome === 'successful' ? call.endMs : call.dueMs;
    if (countedMs < warmupMs || countedMs >= loadEndMs) return;
    this.counts[outcome] += 1;
    if (outcome === 'successful') this.successes.add(latencyMs);
    else if (outcome !== 'unsent') this.failures.add(latencyMs);
  }

  /** Call it after the last call has ended. */
  result(): StepResult {
    const { plan, counts, successes, failures } = this;
    const seconds = plan.measureMs / 1_000;
    return {
      perSecond: {
        offered: plan.ratePerSecond,
        successful: counts.successful / seconds,
        shed: counts.shed / seconds,
        timedOut: counts.timedOut / seconds,
        failed: counts.failed / seconds,
        unsent: counts.unsent / seconds,
      },
      latencyMs: successes.count === 0 ? undefined : successes.latencies(),
      failureLatencyMs: failures.count === 0 ? undefined : failures.latencies(),
      recoveryMs: this.recovery?.recoveryMs(),
    };
  }
}

/**
 * Groups the calls after an overload into short intervals by their due time. An interval is healthy if all its calls succeed
 * and at least 50 % are as fast as before, so one slow call is not taken for a relapse.
 */
class RecoveryRecord {
  private readonly durationMs: number;
  private readonly intervalMs: number;
  private readonly latencyMsMax: number;
  private readonly intervals: { fast: number; slow: number; failed: number }[];

  constructor({ ratePerSecond, durationMs, baselineMs }: RecoveryPlan) {
    const shortestMs = Math.max(INTERVAL_MS_MIN, (1_000 * INTERVAL_CALLS_MIN) / ratePerSecond);
    const length = Math.max(1, Math.floor(durationMs / shortestMs));
    this.durationMs = durationMs;
    this.intervalMs = durationMs / length;
    this.latencyMsMax = SLOWDOWN_MAX * baselineMs.p90 + TIMER_JITTER_MS;
    this.intervals = Array.from({ length }, () => ({ fast: 0, slow: 0, failed: 0 }));
  }

  add(dueMs: number, outcome: CallOutcome, latencyMs: number): void {
    const interval = this.intervals[Math.floor(dueMs / this.intervalMs)];
    if (interval === undefined) return;
    if (outcome !== 'successful') interval.failed += 1;
    else if (latencyMs > this.latencyMsMax) interval.slow += 1;
    else interval.fast += 1;
  }

  /** The end of the last unhealthy interval; `null` if too little of the observation follows it. */
  recoveryMs(): number | null {
    const last = this.intervals.findLastIndex(({ fast, slow, failed }) => failed > 0 || slow > fast);
    const recoveryMs = Math.round((last + 1) * this.intervalMs);
    return recoveryMs <= (1 - HEALTHY_SHARE_MIN) * this.durationMs ? recoveryMs : null;
  }
}

const INTERVAL_MS_MIN = 250;
const INTERVAL_CALLS_MIN = 4;
/** A call is as fast as before if it takes at most this multiple of the baseline's p90. */
const SLOWDOWN_MAX = 1.25;
/** The service has recovered only if at least this last part of the observation is healthy. */
const HEALTHY_SHARE_MIN = 0.25;
