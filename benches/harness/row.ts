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
}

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

/** The median of the samples, and their range if there are several. */
export function summaryOf(samples: readonly number[]): Pick<Row, 'value' | 'min' | 'max'> {
  const value = median(samples);
  return samples.length < 2 ? { value } : { value, min: Math.min(...samples), max: Math.max(...samples) };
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
