/** The figures of a test with a constant load. */
import { roundRate } from './figures.js';
import type { Measurement, TestPlan } from './measure-load.js';
import type { MethodRecord } from './method-record.js';
import type { ErrorCount, Latencies, LoadRecord } from './record.js';
import type { Direction, StreamRecord } from './stream-record.js';
import type { TestPeriod } from './test-period.js';
import type { WorkerEvent, WorkerLog } from './worker-log.js';
import type { Workload } from './workload.js';

/** The result of a load test. With a script, its calls are the iterations. */
export interface LoadReport extends CallFigures {
  /** The method, or the file of the script. */
  readonly method: string;
  readonly kind: Workload['kind'];
  readonly payloadBytes: number | undefined;
  readonly concurrency: number;
  readonly ratePerSecond: number | undefined;
  readonly warmupMs: number | undefined;
  /** From the end of the warm-up until the last call has ended. */
  readonly durationMs: number;
  /** `callsPerSecond` as a whole number, unless the rate is so low that this would be misleading. */
  readonly throughput: number;
  /** The period over which `callsPerSecond` is the average. */
  readonly measuredMs: number;
  /** Calls that were due with `--rate` but never sent, because too many were in flight. */
  readonly unsent: number;
  /** Attempts that followed a failed one. */
  readonly retries: number;
  /** How often a call was also sent to another worker, because those already handling it had stopped responding. */
  readonly rescues: number;
  /** The methods that a script has called. */
  readonly methods: readonly MethodFigures[] | undefined;
  /** Number of attempts by worker id. */
  readonly workers: Readonly<Record<string, number>>;
  readonly workerEvents: readonly WorkerEvent[];
}

export interface CallFigures {
  /** Calls that succeeded. */
  readonly calls: number;
  readonly failed: number;
  /** Calls that the end of the test has cancelled. */
  readonly stopped: number;
  /** Successful calls per second. */
  readonly callsPerSecond: number;
  readonly latencyMs: Latencies;
  readonly errors: readonly ErrorCount[];
  readonly stream: StreamFigures | undefined;
}

export interface MethodFigures extends CallFigures {
  readonly method: string;
}

export interface StreamFigures extends Readonly<Record<Direction, FlowFigures>> {
  /** `undefined` without any message. */
  readonly firstMessageMs: Latencies | undefined;
  readonly gapMs: Latencies | undefined;
  /** Streams that were stopped before their first message. */
  readonly silent: number;
}

export interface FlowFigures {
  readonly messages: number;
  readonly bytes: number;
  readonly messagesPerSecond: number;
  readonly bytesPerSecond: number;
}

export interface ReportParts extends Pick<LoadReport, 'method' | 'kind' | 'payloadBytes' | 'retries' | 'rescues'> {
  readonly plan: TestPlan;
  readonly measurement: Measurement;
  readonly record: LoadRecord;
  readonly methods: ReadonlyMap<string, MethodRecord>;
  readonly workers: WorkerLog;
  readonly period: TestPeriod;
  /** Errors of a script that belong to no iteration. */
  readonly unhandled: readonly ErrorCount[];
}

export function createReport(parts: ReportParts): LoadReport {
  const { method, kind, payloadBytes, plan, measurement, record, retries, rescues, workers } = parts;
  const methodFigures = [...parts.methods]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, each]) => ({ method: name, ...figuresOf(each.record, each.stream, parts) }));
  return {
    method,
    kind,
    payloadBytes,
    concurrency: plan.concurrency,
    ratePerSecond: plan.ratePerSecond,
    warmupMs: plan.warmupMs,
    durationMs: Math.round(measurement.elapsedMs),
    measuredMs: Math.round(measurement.throughput.periodMs),
    ...figuresOf(record, kind === 'script' ? undefined : parts.methods.get(method)?.stream, parts),
    throughput: asWholeNumber(measurement.throughput.perSecond),
    unsent: measurement.unsent,
    retries,
    rescues,
    methods: kind === 'script' ? methodFigures : undefined,
    workers: Object.fromEntries(workers.counts()),
    workerEvents: workers.events,
  };
}

function figuresOf(record: LoadRecord, stream: StreamRecord | undefined, parts: ReportParts): CallFigures {
  const { calls, failed, stopped } = record;
  return {
    calls,
    failed,
    stopped,
    callsPerSecond: roundRate(perSecond(calls, workMsOf(parts))),
    latencyMs: record.latencies.latencies(),
    errors: record.errorCounts(),
    stream: stream && {
      firstMessageMs: stream.firstMessages.count === 0 ? undefined : stream.firstMessages.latencies(),
      gapMs: stream.gaps.count === 0 ? undefined : stream.gaps.latencies(),
      silent: stream.silent,
      sent: flowOf(stream, 'sent', parts),
      received: flowOf(stream, 'received', parts),
    },
  };
}

/**
 * Each of the two rates can only be too low: that during the load misses the messages of the last calls of an open loop,
 * and that of the successful calls misses endless streams.
 */
function flowOf(stream: StreamRecord, direction: Direction, parts: ReportParts): FlowFigures {
  const rate = (unit: 'messages' | 'bytes'): number =>
    roundRate(
      Math.max(
        perSecond(stream.duringLoad[direction][unit], parts.measurement.loadMs),
        perSecond(stream.ofSuccesses[direction][unit], workMsOf(parts)),
      ),
    );
  const { messages, bytes } = stream.total[direction];
  return { messages, bytes, messagesPerSecond: rate('messages'), bytesPerSecond: rate('bytes') };
}

/** The time that all successful calls take at the measured throughput. The rates of their parts refer to it. */
function workMsOf({ record, measurement }: ReportParts): number {
  return record.calls === 0 ? measurement.loadMs : (1_000 * record.calls) / measurement.throughput.perSecond;
}

function perSecond(count: number, durationMs: number): number {
  return durationMs === 0 ? 0 : (1_000 * count) / durationMs;
}

/** Shell scripts compare `throughput` as an integer. */
function asWholeNumber(rate: number): number {
  const whole = Math.round(rate);
  return whole >= 10 || Math.abs(whole - rate) <= 0.01 * rate ? whole : roundRate(rate);
}
