/** One benchmark result. The JSON output is an array of rows, and the table shows the same rows. */
export interface Row {
  readonly suite: string;
  readonly case: string;
  readonly system: string;
  readonly metric: string;
  readonly value: number;
  readonly unit: string;
  /** The lowest and highest of the samples whose median is `value`. A single sample has neither. */
  readonly min?: number;
  readonly max?: number;
  /** The 95 % confidence interval of the median, which needs at least 6 samples. */
  readonly low?: number;
  readonly high?: number;
  /** The number of samples behind that interval. */
  readonly samples?: number;
}

/** What a row reports about its samples. */
export type Summary = Pick<Row, 'value' | 'min' | 'max' | 'low' | 'high' | 'samples'>;

/** A measured value, without the system and the case that it belongs to. */
export interface Figure {
  readonly metric: string;
  readonly value: number;
  readonly unit: string;
}

/**
 * The middle value, or the mean of the two middle values.
 *
 * @throws RangeError when there are no values
 */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const high = sorted[sorted.length >>> 1];
  const low = sorted[(sorted.length - 1) >>> 1];
  if (high === undefined || low === undefined) throw new RangeError('the median of no values is undefined');
  return (low + high) / 2;
}

/** The median of the samples. Two or more samples also have a range, and six or more give a confidence interval. */
export function summaryOf(samples: readonly number[]): Summary {
  const value = median(samples);
  if (samples.length < 2) return { value };
  const withRange = { value, min: Math.min(...samples), max: Math.max(...samples) };
  const sorted = samples.toSorted((a, b) => a - b);
  const rank = confidenceRankOf(sorted.length);
  const [low, high] = [sorted[rank - 1], sorted[sorted.length - rank]];
  return low === undefined || high === undefined ? withRange : { ...withRange, low, high, samples: sorted.length };
}

/**
 * The highest rank k for which the true median lies between the k-th lowest and the k-th highest of `count` samples with
 * a probability of at least 95 %, or 0 if there is none. Whatever their distribution, independent samples fall below the
 * median as often as a coin shows heads.
 */
function confidenceRankOf(count: number): number {
  let rank = 0;
  // The probability of exactly `rank` heads. Only its logarithm fits into a number when there are thousands of samples.
  let logProbability = -count * Math.LN2;
  for (let tail = Math.exp(logProbability); tail <= 0.025; tail += Math.exp(logProbability)) {
    logProbability += Math.log((count - rank) / (rank + 1));
    rank += 1;
  }
  return rank;
}

/** Turns the figures of several rounds into rows with their medians and ranges, one for each metric of the first round. */
export function medianRows(
  where: { readonly suite: string; readonly case: string; readonly system: string },
  rounds: readonly (readonly Figure[])[],
): Row[] {
  const first = rounds[0] ?? [];
  return first.map(({ metric, unit }) => {
    const values = rounds.flatMap((round) => round.filter((figure) => figure.metric === metric).map((f) => f.value));
    return { suite: where.suite, case: where.case, system: where.system, metric, ...summaryOf(values), unit };
  });
}

/** The value of one row, or `undefined` when the run has no such row. */
export function findValue(rows: readonly Row[], caseName: string, system: string, metric: string): number | undefined {
  return rows.find((row) => row.case === caseName && row.system === system && row.metric === metric)?.value;
}
