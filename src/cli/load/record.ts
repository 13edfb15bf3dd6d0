import { build, type Histogram } from 'hdr-histogram-js';
import { RpcError } from '../../base/index.js';

/** Latencies in milliseconds. */
export interface Latencies {
  readonly p50: number;
  readonly p90: number;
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
  failed = 0;
  private readonly errors = new Map<string, { code: string; reason: string; count: number; message: string }>();
  private readonly successes = new LatencyHistogram();

  /** Number of calls that succeeded. */
  get calls(): number {
    return this.successes.count;
  }

  success(latencyMs: number): void {
    this.successes.add(latencyMs);
  }

  failure(error: unknown): void {
    const { code, reason, message } = RpcError.from(error);
    this.failed += 1;
    const key = `${code} ${reason}`;
    const known = this.errors.get(key);
    if (known === undefined) this.errors.set(key, { code, reason, count: 1, message });
    else known.count += 1;
  }

  percentileMs(percentile: number): number {
    return this.successes.percentileMs(percentile);
  }

  latencies(): Latencies {
    return this.successes.latencies();
  }

  /** Errors by code and reason, the most frequent one first. */
  errorCounts(): ErrorCount[] {
    return [...this.errors.values()].sort((a, b) => b.count - a.count);
  }
}

/** Records latencies with three significant digits. The percentiles of an empty histogram are 0. */
export class LatencyHistogram {
  private readonly histogram: Histogram = build({
    lowestDiscernibleValue: 1,
    highestTrackableValue: TICKS_MAX,
    numberOfSignificantValueDigits: 3,
    autoResize: false,
  });

  get count(): number {
    return this.histogram.totalCount;
  }

  add(latencyMs: number): void {
    this.histogram.recordValue(Math.min(Math.max(Math.round(latencyMs * TICKS_PER_MS), 1), TICKS_MAX));
  }

  percentileMs(percentile: number): number {
    return this.count === 0 ? 0 : this.histogram.getValueAtPercentile(percentile) / TICKS_PER_MS;
  }

  latencies(): Latencies {
    const [p50 = 0, p90 = 0, p99 = 0, p999 = 0, max = 0] = [50, 90, 99, 99.9, 100].map((percentile) =>
      this.percentileMs(percentile),
    );
    return { p50, p90, p99, p999, max };
  }
}

/**
 * Counts the calls of each worker over the whole test. The client's counts reset when a worker leaves and rejoins, so
 * this class sums their increments.
 */
export class WorkerCalls {
  private readonly totals = new Map<string, number>();
  private readonly seen = new Map<string, number>();

  /** Call it before the test with the client's counts, so that earlier calls are not included. */
  start(workers: readonly { readonly id: string; readonly calls: number }[]): void {
    for (const { id, calls } of workers) this.seen.set(id, calls);
  }

  /** Adds the calls since the last update. Call it about once a second, so that departing workers are counted. */
  update(workers: readonly { readonly id: string; readonly calls: number }[]): void {
    for (const { id, calls } of workers) {
      const before = this.seen.get(id) ?? 0;
      this.totals.set(id, (this.totals.get(id) ?? 0) + (calls >= before ? calls - before : calls));
      this.seen.set(id, calls);
    }
    const present = new Set(workers.map(({ id }) => id));
    for (const id of this.seen.keys()) if (!present.has(id)) this.seen.delete(id);
  }

  /** The calls of each worker, sorted by worker id. */
  counts(): [id: string, calls: number][] {
    return [...this.totals].sort(([a], [b]) => ORDER.compare(a, b));
  }
}

/** The histogram counts in tenths of a microsecond, up to the longest `--timeout`. */
const TICKS_PER_MS = 10_000;
const TICKS_MAX = 86_400_000 * TICKS_PER_MS;
const ORDER = new Intl.Collator('en', { numeric: true });
