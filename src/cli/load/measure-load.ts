import type { LoadRecord } from './record.js';
import { type LoadPlan, type LoadTarget, type RunCall, runLoad } from './run-load.js';
import type { LoadPhase } from './schedule.js';
import { Throughput } from './throughput.js';

/** A test with a constant load. */
export interface TestPlan extends LoadPhase, Pick<LoadPlan, 'concurrency' | 'graceMs'> {
  /** The same load before the measurement. Default: 0. */
  readonly warmupMs?: number | undefined;
}

export interface TestTarget extends Pick<LoadTarget, 'call' | 'clock' | 'signal'> {
  /** Receives the calls that were due after the warm-up, and all that fail after it. */
  readonly record: LoadRecord;
  /** Receives all calls. */
  readonly onEnd?: LoadTarget['onEnd'] | undefined;
  readonly onWarmupEnd?: () => void;
  readonly onLoadEnd?: () => void;
}

/** All figures exclude the warm-up. */
export interface Measurement {
  /** Until the load ended. */
  readonly loadMs: number;
  /** Until the last call ended. */
  readonly elapsedMs: number;
  /** Open loop: calls that were due but never sent, because `concurrency` calls were in flight. */
  readonly unsent: number;
  readonly throughput: Pick<Throughput, 'perSecond' | 'periodMs'>;
}

/** Runs a test with a constant load. Resolves when the last call has ended. */
export async function measureLoad(plan: TestPlan, target: TestTarget): Promise<Measurement> {
  const { concurrency, ratePerSecond, durationMs, calls = Number.POSITIVE_INFINITY, warmupMs = 0, graceMs } = plan;
  const { call, clock, signal, record } = target;
  const measured = { ratePerSecond, durationMs, calls };
  const phases = warmupMs === 0 ? [measured] : [{ ratePerSecond, durationMs: warmupMs }, measured];
  const throughput = new Throughput(warmupMs, ratePerSecond);
  // Each call of an open loop stands for a whole interval, which matters at low rates.
  const lengthMs = (due: number, endMs: number): number =>
    ratePerSecond === undefined ? Math.max(0, endMs - warmupMs) : (1_000 * due) / ratePerSecond;
  // A fixed number of calls is a load until the last has started and most have ended. The others may be stragglers.
  const callsOfLoad = Math.max(calls - concurrency, LOAD_SHARE * calls);
  let [loadMs, unsent] = [0, 0];
  const onEnd = (ended: RunCall): void => {
    throughput.add(ended);
    target.onEnd?.(ended);
    const isMeasured = ended.dueMs >= warmupMs;
    // A feed that was opened in the warm-up can fail at any time.
    if (ended.outcome !== 'successful' && ended.endMs >= warmupMs)
      record.failure(ended.error, ended.endMs - ended.startMs);
    else if (isMeasured) record.success(ended.endMs - ended.startMs);
    if (record.ended >= callsOfLoad) throughput.setLoad(lengthMs(calls, ended.endMs));
  };
  const totalMs = await runLoad(
    { phases, concurrency, graceMs },
    {
      call,
      clock,
      signal,
      onEnd,
      onPhaseEnd: (phase) => {
        if (phases[phase.index] !== measured) return target.onWarmupEnd?.();
        loadMs = Math.max(0, phase.endMs - warmupMs);
        unsent = phase.unsent;
        throughput.setLoad(lengthMs(phase.due, phase.endMs));
        target.onLoadEnd?.();
      },
    },
  );
  return { loadMs, elapsedMs: Math.max(0, totalMs - warmupMs), unsent, throughput };
}

const LOAD_SHARE = 0.9;
