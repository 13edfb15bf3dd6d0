import { type Clock, LatencyHistogram, type LatencySummary, type RpcCode, type RpcError } from '../base/index.js';
import type { TrafficClass } from '../transport/index.js';

/** The summary of each histogram in a {@link ClassLatency}. */
export interface ClassLatencySummary {
  readonly control: LatencySummary;
  readonly data: LatencySummary;
  readonly bulk: LatencySummary;
}

/** One latency histogram for each traffic class. */
export class ClassLatency {
  readonly control = new LatencyHistogram();
  readonly data = new LatencyHistogram();
  readonly bulk = new LatencyHistogram();

  /** Adds the samples of `other`. */
  merge(other: ClassLatency): void {
    this.control.merge(other.control);
    this.data.merge(other.data);
    this.bulk.merge(other.bulk);
  }

  /** Removes the samples of an earlier state of the same histograms, so that those since then are left. */
  subtract(earlier: ClassLatency): void {
    this.control.subtract(earlier.control);
    this.data.subtract(earlier.data);
    this.bulk.subtract(earlier.bulk);
  }

  snapshot(): ClassLatencySummary {
    return { control: this.control.snapshot(), data: this.data.snapshot(), bulk: this.bulk.snapshot() };
  }
}

/** The latencies of a method's calls with the same class and outcome. */
export interface MethodLatency {
  readonly method: string;
  readonly trafficClass: TrafficClass;
  /** `OK` or the code of the error. */
  readonly code: RpcCode | 'OK';
  readonly latency: LatencyHistogram;
}

/** Counts the calls of one method by class and outcome. Recording a success needs no allocation and no map lookup. */
export class MethodCalls {
  readonly method: string;
  private readonly successes: Partial<Record<TrafficClass, LatencyHistogram>> = {};
  private readonly failures = new Map<string, MethodLatency>();

  constructor(method: string) {
    this.method = method;
  }

  succeeded(trafficClass: TrafficClass, durationMs: number): void {
    let latency = this.successes[trafficClass];
    if (latency === undefined) {
      latency = new LatencyHistogram();
      this.successes[trafficClass] = latency;
    }
    latency.record(durationMs);
  }

  failed(trafficClass: TrafficClass, { code }: Pick<RpcError, 'code'>, durationMs: number): void {
    const key = `${trafficClass} ${code}`;
    const found = this.failures.getOrInsertComputed(key, () => {
      return { method: this.method, trafficClass, code, latency: new LatencyHistogram() };
    });
    found.latency.record(durationMs);
  }

  /** The median duration of the successful calls; 0 if there were none. */
  medianMs(trafficClass: TrafficClass): number {
    return this.successes[trafficClass]?.percentile(50) ?? 0;
  }

  latencies(): MethodLatency[] {
    const successes = Object.entries(this.successes) as [TrafficClass, LatencyHistogram][];
    const { method } = this;
    return [
      ...successes.map(([trafficClass, latency]) => ({ method, trafficClass, code: 'OK' as const, latency })),
      ...this.failures.values(),
    ];
  }
}

/**
 * Times the synchronous part of one method's handlers. Reading the clock costs as much as a small handler, so
 * only the first 1,000 calls of each second are all measured. After that every 17th is, and the calls in between are
 * recorded with the last measured duration.
 */
export class HandlerTimer {
  private secondEndsMs = Number.NEGATIVE_INFINITY;
  private calls = 0;
  private lastMs = 0;

  /** Returns the duration in milliseconds of a handler that has just returned. */
  durationMs(startedMs: number, clock: Pick<Clock, 'nowMs'>): number {
    if (startedMs >= this.secondEndsMs) {
      this.secondEndsMs = startedMs + 1_000;
      this.calls = 0;
    }
    this.calls += 1;
    if (this.calls <= ALL_MEASURED_MAX || this.calls % CALLS_PER_SAMPLE === 0) this.lastMs = clock.nowMs() - startedMs;
    return this.lastMs;
  }
}

const ALL_MEASURED_MAX = 1_000;
/** A prime, so that sampling covers every kind of call when calls alternate or come in power-of-two batches. */
const CALLS_PER_SAMPLE = 17;
