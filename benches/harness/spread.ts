/** How precise a benchmark's figures are, and when it has measured for long enough. */
import type { BenchOptions } from './arguments.js';
import { type Figure, type Summary, summaryOf } from './row.js';

/** The width of a median's interval, relative to the median. A single sample and a median of 0 have no spread. */
export function spreadPercentOf(summary: Summary): number | undefined {
  const interval = intervalOf(summary);
  if (interval === undefined || summary.value === 0) return undefined;
  return (100 * (interval.high - interval.low)) / Math.abs(summary.value);
}

/** The confidence interval of a median, or the range of its samples if they are too few to have one. */
export function intervalOf({ min, max, low = min, high = max }: Summary): { low: number; high: number } | undefined {
  return low === undefined || high === undefined ? undefined : { low, high };
}

/** Whether the intervals overlap, so that the run does not show which median is higher. */
export function isTie(a: Summary, b: Summary): boolean {
  const [first, second] = [intervalOf(a), intervalOf(b)];
  if (first === undefined || second === undefined) return false;
  return first.low <= second.high && second.low <= first.high;
}

/**
 * Whether a case has to run the round with this number, counted from 1. With `--spread`, it ends as soon as the figures
 * of all systems are precise enough. They end together, because only figures from the same rounds can be compared.
 *
 * @param systems the rounds that each system has run so far
 * @param metrics the figures that must be precise; for a system that has none of them, its first figure
 */
export function needsRound(
  round: number,
  { rounds: roundsMax, spreadPercent }: Pick<BenchOptions, 'rounds' | 'spreadPercent'>,
  systems: Iterable<readonly (readonly Figure[])[]>,
  metrics: readonly string[] = [],
): boolean {
  if (round > roundsMax) return false;
  if (spreadPercent === undefined || round <= ROUNDS_MIN) return true;
  for (const rounds of systems) {
    const figures = rounds.flat();
    const named = figures.filter(({ metric }) => metrics.includes(metric));
    const watched = named.length > 0 ? named : figures.slice(0, 1);
    for (const metric of new Set(watched.map((figure) => figure.metric))) {
      const values = figures.filter((figure) => figure.metric === metric).map(({ value }) => value);
      // The table prints whole percentages, which must be below the target too.
      if (Math.round(spreadPercentOf(summaryOf(values)) ?? 0) >= spreadPercent) return true;
    }
  }
  return false;
}

/** Fewer rounds too often agree by chance. */
const ROUNDS_MIN = 12;
