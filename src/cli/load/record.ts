import { build, type Histogram } from 'hdr-histogram-js';
import { RpcError } from '../../base/index.js';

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

export interface RecordOptions {
  /** Aborted at the end of the load. A call that is cancelled afterwards has been stopped, and has not failed. */
  readonly ended?: AbortSignal;
  /** Called for the first error of each code and reason. */
  readonly onNewError?: (error: ErrorCount) => void;
}

/** Latencies and errors of the calls that have ended so far. */
export class LoadRecord {
  failed = 0;
  stopped = 0;
  /** For how long the oldest of the stopped calls had been running. */
  stoppedAfterMs = 0;
  /** The latencies of the calls that succeeded. */
  readonly successes = new LatencyHistogram();
  private readonly errors = new Map<string, { code: string; reason: string; count: number; message: string }>();
  private readonly options: RecordOptions;

  constructor(options: RecordOptions = {}) {
    this.options = options;
  }

  /** Number of calls that succeeded. */
  get calls(): number {
    return this.successes.count;
  }

  get ended(): number {
    return this.calls + this.failed + this.stopped;
  }

  success(latencyMs: number): void {
    this.successes.add(latencyMs);
  }

  failure(error: unknown, latencyMs = 0): void {
    if (isStopped(error, this.options.ended)) {
      this.stopped += 1;
      this.stoppedAfterMs = Math.max(this.stoppedAfterMs, latencyMs);
      return;
    }
    const { code, reason, message } = kindOf(error);
    this.failed += 1;
    const key = `${code} ${reason}`;
    const known = this.errors.get(key);
    if (known !== undefined) known.count += 1;
    else {
      const first = { code, reason, count: 1, message };
      this.errors.set(key, first);
      this.options.onNewError?.(first);
    }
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
    this.histogram.recordValue(Math.min(Math.max(Math.round(latencyMs * TICKS_PER_MS), 1), TICKS_MAX));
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

/** The histogram counts in tenths of a microsecond, up to the longest `--timeout`. */
const TICKS_PER_MS = 10_000;
const TICKS_MAX = 86_400_000 * TICKS_PER_MS;
