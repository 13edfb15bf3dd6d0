import { measureLoad, type TestPlan } from '../../../../src/cli/load/measure-load.js';
import { MethodRecord } from '../../../../src/cli/load/method-record.js';
import { LoadRecord } from '../../../../src/cli/load/record.js';
import { createReport } from '../../../../src/cli/load/report.js';
import { TestPeriod } from '../../../../src/cli/load/test-period.js';
import { thresholdList } from '../../../../src/cli/load/thresholds.js';
import { verdictOf } from '../../../../src/cli/load/verdict.js';
import { type WorkerEvent, WorkerLog } from '../../../../src/cli/load/worker-log.js';
import { FakeLoadClock } from './fake-clock.js';

/** Handles the call with this number, which counts from 1. */
export type Service = (
  call: number,
  clock: FakeLoadClock,
  method: MethodRecord,
  period: TestPeriod,
) => Promise<unknown>;

/** Tests a service in virtual time, by default with 64 callers or a rate for 10 s, and returns the report. */
export async function simulate(
  given: Partial<TestPlan> & { readonly isScript?: boolean },
  service: Service,
  thresholds?: string,
  events: WorkerEvent[] = [],
) {
  const { ratePerSecond } = given;
  const plan = { concurrency: ratePerSecond ? 4_096 : 64, durationMs: 10_000, ratePerSecond, ...given };
  const clock = new FakeLoadClock();
  const { signal } = new AbortController();
  const period = new TestPeriod(clock, signal, plan.warmupMs !== undefined);
  const method = new MethodRecord(period);
  const record = new LoadRecord(period);
  let calls = 0;
  const measurement = await clock.run(
    measureLoad(plan, {
      call: () => service(++calls, clock, method, period),
      record,
      clock,
      signal,
      onWarmupEnd: () => Object.assign(period, { isMeasuring: true }),
      onLoadEnd: () => period.end(),
    }),
  );
  const methodKind = method.stream === undefined ? 'unary' : 'serverStream';
  const kind = given.isScript ? 'script' : methodKind;
  const common = { method: 'a.b', kind, payloadBytes: 64, retries: 3, rescues: 2 } as const;
  const parts = {
    ...common,
    plan,
    measurement,
    record,
    methods: new Map([['a.b', method]]),
    workers: new WorkerLog([]),
    period,
    unhandled: [],
  };
  parts.workers.events.push(...events);
  return verdictOf(createReport(parts), parts, thresholds === undefined ? [] : thresholdList(thresholds));
}

/** A service without a concurrency limit. */
export function takes(latencyMs: number | ((call: number) => number)): Service {
  return (call, clock) => clock.sleep(typeof latencyMs === 'number' ? latencyMs : latencyMs(call));
}

/** A service with a FIFO queue before its slots. */
export function hasSlots(slots: number, workMs: number): Service {
  const freeAtMs = Array.from({ length: slots }, () => 0);
  return (call, clock) => {
    const endMs = Math.max(freeAtMs[call % slots]!, clock.nowMs()) + workMs;
    freeAtMs[call % slots] = endMs;
    return clock.sleep(endMs - clock.nowMs());
  };
}
