/** A summary of a histogram, with the percentiles of {@link LatencyHistogram.percentile}. */
export interface LatencySummary {
  /** The number of all samples. */
  readonly count: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/**
 * Counts latencies in log-linear buckets, as HdrHistogram does: each power of two of microseconds is divided into four
 * buckets of equal width, and a percentile is the middle of its bucket. The relative error is therefore at most 12.5 % from
 * 4 microseconds on; below that, the error is at most half a microsecond. All latencies of 71 minutes and more share the
 * last bucket. A histogram takes 1 kB, and `record` allocates nothing.
 */
export class LatencyHistogram {
  /** These are doubles, because 32-bit counters would overflow after half a day with 100,000 samples per second. */
  private readonly buckets = new Float64Array(BUCKETS + 1);

  get count(): number {
    let count = 0;
    for (let index = 0; index < BUCKETS; index++) count += this.buckets[index] as number;
    return count;
  }

  /** The sum of all samples in milliseconds. Each counts in whole microseconds. */
  get sumMs(): number {
    return (this.buckets[SUM] as number) / 1_000;
  }

  /** Returns the number of samples below `ms`, which is rounded to a bucket boundary, such as a power of two of 1 us. */
  countBelow(ms: number): number {
    const end = bucketOf(wholeUs(ms));
    let count = 0;
    for (let index = 0; index < end; index++) count += this.buckets[index] as number;
    return count;
  }

  /** Adds a sample, or `times` equal ones. Values that are not above 0 count as 0. */
  record(ms: number, times = 1): void {
    const us = wholeUs(ms);
    const index = bucketOf(us);
    this.buckets[index] = (this.buckets[index] as number) + times;
    this.buckets[SUM] = (this.buckets[SUM] as number) + us * times;
  }

  /**
   * Returns the latency in milliseconds that `p` percent of the samples do not exceed (nearest rank), or 0 without samples.
   *
   * @param p 0 (the smallest sample) to 100 (the largest)
   */
  percentile(p: number): number {
    let left = Math.max(1, Math.ceil((p / 100) * this.count));
    for (let index = 0; index < BUCKETS; index++) {
      left -= this.buckets[index] as number;
      if (left <= 0) return middleUs(index) / 1_000;
    }
    return 0;
  }

  /** Adds the samples of another histogram. */
  merge(other: LatencyHistogram): void {
    for (let index = 0; index <= SUM; index++) {
      this.buckets[index] = (this.buckets[index] as number) + (other.buckets[index] as number);
    }
  }

  /** Removes the samples of an earlier copy of this histogram. Those that were added since then remain. */
  subtract(earlier: LatencyHistogram): void {
    for (let index = 0; index <= SUM; index++) {
      this.buckets[index] = (this.buckets[index] as number) - (earlier.buckets[index] as number);
    }
  }

  /** The non-empty buckets, as a flat list of index and count pairs. {@link addFilled} reads it. @internal */
  filled(): number[] {
    const pairs: number[] = [];
    for (let index = 0; index < BUCKETS; index++) {
      const count = this.buckets[index] as number;
      if (count > 0) pairs.push(index, count);
    }
    return pairs;
  }

  /** Adds samples that another node has counted. Invalid indexes are ignored. The sum is not updated. @internal */
  addFilled(pairs: readonly number[]): void {
    for (let at = 0; at + 1 < pairs.length; at += 2) {
      const [index, count] = [pairs[at] as number, pairs[at + 1] as number];
      if (Number.isInteger(index) && index >= 0 && index < BUCKETS)
        this.buckets[index] = (this.buckets[index] as number) + count;
    }
  }

  snapshot(): LatencySummary {
    return { count: this.count, p50Ms: this.percentile(50), p99Ms: this.percentile(99) };
  }
}

function wholeUs(ms: number): number {
  return ms > 0 ? Math.min(ms * 1_000, US_MAX) >>> 0 : 0;
}

function bucketOf(us: number): number {
  const shift = us < 4 ? 0 : 29 - Math.clz32(us);
  return 4 * shift + (us >>> shift);
}

function middleUs(index: number): number {
  const shift = index < 4 ? 0 : (index >> 2) - 1;
  return (index - 4 * shift + 0.5) * 2 ** shift;
}

const US_MAX = 2 ** 32 - 1;
/** The number of buckets: four for each power of two from 4 on, and four for the values below 4. */
const BUCKETS = 4 * 31;
/** The sum in microseconds is stored after the buckets. Whole numbers add up exactly in any order. */
const SUM = BUCKETS;
