import { build, type Histogram, type JsHistogram } from 'hdr-histogram-js';
import { RpcError } from '../../base/index.js';
import { withoutInputConsumed } from '../../rpc/index.js';

/** Latencies in milliseconds. */
export interface Latencies {
  readonly mean: number;
  readonly p50: number;
  readonly p90: number;
  readonly p95: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

export interface ErrorCount {
  readonly code: string;
  readonly reason: string;
  readonly count: number;
  /** The message of the first such error. */
  readonly message: string;
}

/** Latencies and errors of the calls that have ended so far. */
export class LoadRecord {
  /** Calls that succeeded. */
  calls = 0;
  failed = 0;
  /** Calls that were cancelled after the end of the load. */
  stopped = 0;
  /** For how long the oldest of the stopped calls had been running. */
  stoppedAfterMs = 0;
  /** How long each caller waited, whatever the outcome. Otherwise a service could improve its latencies by not answering. */
  readonly latencies = new LatencyHistogram();
  private readonly errors = new Map<string, { code: string; reason: string; count: number; message: string }>();
  /** See `TestPeriod`. */
  private readonly period: {
    readonly ended?: AbortSignal;
    readonly hasStoppedFeeds?: boolean;
    readonly hangMs?: number;
  };
  private readonly onNewError: ((error: ErrorCount) => void) | undefined;

  /** @param onNewError called for the first error of each code and reason */
  constructor(period: LoadRecord['period'] = {}, onNewError?: LoadRecord['onNewError']) {
    this.period = period;
    this.onNewError = onNewError;
  }

  get ended(): number {
    return this.calls + this.failed + this.stopped;
  }

  /** Whether the calls may be meant to run until they are stopped. */
  get mayBeEndless(): boolean {
    return this.calls === 0 || this.period.hasStoppedFeeds === true;
  }

  success(latencyMs: number): void {
    this.calls += 1;
    this.latencies.add(latencyMs);
  }

  failure(error: unknown, latencyMs = 0): void {
    const wasStopped = isStopped(error, this.period.ended);
    if (wasStopped && !this.hasHung(latencyMs)) {
      this.stopped += 1;
      this.stoppedAfterMs = Math.max(this.stoppedAfterMs, latencyMs);
      if (!this.period.hasStoppedFeeds) this.latencies.add(latencyMs);
      return;
    }
    const cause = wasStopped ? RpcError.of('DEADLINE', HUNG) : withoutInputConsumed(error);
    const { code, reason, message } = kindOf(cause);
    this.failed += 1;
    this.latencies.addFailure(latencyMs, cause);
    const key = `${code} ${reason}`;
    const known = this.errors.getOrInsert(key, { code, reason, count: 0, message });
    known.count += 1;
    if (known.count === 1) this.onNewError?.(known);
  }

  /** Whether a call that is stopped after this time counts as timed out. */
  hasHung(latencyMs: number): boolean {
    return latencyMs > (this.period.hangMs ?? Number.POSITIVE_INFINITY) && !this.mayBeEndless;
  }

  /** Errors by code and reason, the most frequent one first. */
  errorCounts(): ErrorCount[] {
    return [...this.errors.values()].sort((a, b) => b.count - a.count);
  }
}

/** Whether a call has failed only because the end of the load has cancelled it. */
export function isStopped(error: unknown, ended: AbortSignal | undefined): boolean {
  return ended?.aborted === true && RpcError.from(error).reason === 'CANCELLED_BY_CALLER';
}

/** An error that the library does not know comes from a script, such as its `AssertionError`. */
function kindOf(error: unknown): Omit<ErrorCount, 'count'> {
  const known = RpcError.from(error);
  if (known === error || known.code !== 'UNKNOWN') return known;
  const { name = 'Error', stack = '' } = error instanceof Error ? error : {};
  const location = /\n {4}at (?![^\n]*node:)[^\n]*?([^/\\\n]+:\d+):\d+/.exec(stack)?.[1];
  return {
    code: 'SCRIPT',
    reason: name,
    message: location === undefined ? known.message : `${known.message} (${location})`,
  };
}

/** Records latencies in constant memory. The figures of an empty histogram are 0. */
export class LatencyHistogram {
  /** The number of latencies that a timeout has cut short. */
  timedOut = 0;
  private readonly histogram: Histogram;

  constructor(significantDigits: 2 | 3 = 3) {
    this.histogram = build({
      lowestDiscernibleValue: 1,
      highestTrackableValue: TICKS_MAX,
      numberOfSignificantValueDigits: significantDigits,
      autoResize: false,
    });
  }

  get count(): number {
    return this.histogram.totalCount;
  }

  get meanMs(): number {
    return Math.round(this.histogram.mean) / TICKS_PER_MS;
  }

  add(latencyMs: number): void {
    this.histogram.recordValue(ticksOf(latencyMs));
  }

  addFailure(latencyMs: number, error: unknown): void {
    this.add(latencyMs);
    if (RpcError.from(error).code === 'DEADLINE_EXCEEDED') this.timedOut += 1;
  }

  /** The value that a percentile has if it falls on this latency. */
  round(latencyMs: number): number {
    return (this.histogram as JsHistogram).highestEquivalentValue(ticksOf(latencyMs)) / TICKS_PER_MS;
  }

  merge(other: LatencyHistogram): void {
    this.histogram.add(other.histogram);
  }

  percentileMs(percentile: number): number {
    return this.count === 0 ? 0 : this.histogram.getValueAtPercentile(percentile) / TICKS_PER_MS;
  }

  latencies(): Latencies {
    const [p50 = 0, p90 = 0, p95 = 0, p99 = 0, p999 = 0, max = 0] = [50, 90, 95, 99, 99.9, 100].map((percentile) =>
      this.percentileMs(percentile),
    );
    return { p50, p90, p95, p99, p999, max, mean: this.meanMs };
  }
}

function ticksOf(latencyMs: number): number {
  return Math.min(Math.max(Math.round(latencyMs * TICKS_PER_MS), 1), TICKS_MAX);
}

const HUNG = 'the end of the test stopped a call that had run for more than half of the test, although others finished';
/** The histogram counts in tenths of a microsecond, up to the longest `--timeout`. */
const TICKS_PER_MS = 10_000;
const TICKS_MAX = 86_400_000 * TICKS_PER_MS;
