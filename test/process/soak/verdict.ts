import type { Sample } from './measuring.js';
import { isFlat, medians, type Point, peaks, type Trend, trendOf } from './trend.js';

export const MEASURES = [
  'memoryBytes',
  'heapBytes',
  'bufferBytes',
  'handles',
  'timers',
  'logBytes',
  'diskBytes',
] as const;
export type Measure = (typeof MEASURES)[number];

/** One metric of one process over the whole run. */
export interface Series {
  readonly process: string;
  readonly measure: Measure;
  readonly points: readonly Point[];
  /** The trend after the warm-up. */
  readonly trend: Trend;
  readonly isFlat: boolean;
}

export interface Verdict {
  readonly series: readonly Series[];
  /** Why the run fails, such as `w1: heapBytes grows by 3000000, at a mean of 15000000`. Empty if it passes. */
  readonly faults: readonly string[];
}

export interface Conditions {
  /** Under a light load, processes warm up slowly, so they get the tolerances of a short run. */
  readonly isLight?: boolean;
  /**
   * When the first connections are replaced. The long calls keep them open alongside their successors, so resources rise by one
   * step. If that is after the warm-up, the times before and after it are judged as two runs.
   */
  readonly replacement?: { readonly fromMs: number; readonly toMs: number };
}

/** The size of the directors' log segments. */
export const SEGMENT_BYTES = 64 * 1_024;

/**
 * Judges the samples of one process. The first third is the warm-up. After it, nothing may grow, and a director must
 * take several snapshots, or else the run says nothing about what they leave behind.
 */
export function judge(process: string, samples: readonly Sample[], conditions: Conditions = {}): Verdict {
  if (samples.length < PARTS) return { series: [], faults: [`${process}: only ${samples.length} samples`] };
  const series = MEASURES.flatMap((measure) => {
    const points = samples.flatMap(({ atMs, [measure]: value }) => (value === undefined ? [] : [{ atMs, value }]));
    return points.length === 0 ? [] : { process, measure, points, ...judgeMeasure(measure, points, conditions) };
  });
  const faults = series
    .filter((one) => !one.isFlat)
    .map(
      ({ measure, trend }) => `${measure} grows by ${Math.round(trend.rise)}, at a mean of ${Math.round(trend.mean)}`,
    );
  const indexes = new Set(afterWarmUp(samples).flatMap(({ snapshotIndex }) => snapshotIndex ?? []));
  const isDirector = indexes.size > 0;
  // The first index is that of the warm-up's last snapshot.
  const snapshots = indexes.size - 1;
  if (isDirector && snapshots < SNAPSHOTS_MIN)
    faults.push(`only ${snapshots} of ${SNAPSHOTS_MIN} snapshots after the warm-up`);
  return { series, faults: faults.map((fault) => `${process}: ${fault}`) };
}

type Judgement = Pick<Series, 'trend' | 'isFlat'>;

export function judgeMeasure(measure: Measure, points: readonly Point[], conditions: Conditions): Judgement {
  const { isLight = false, replacement } = conditions;
  const whole = judgeRun(measure, points, isLight);
  if (replacement === undefined || replacement.toMs < afterWarmUp(points)[0]!.atMs) return whole;
  const before = points.filter(({ atMs }) => atMs < replacement.fromMs);
  const after = points.filter(({ atMs }) => atMs > replacement.toMs);
  const runs = [before, after].filter((run) => run.length >= PARTS).map((run) => judgeRun(measure, run, isLight));
  return runs.find((run) => !run.isFlat) ?? runs[0] ?? whole;
}

function judgeRun(measure: Measure, points: readonly Point[], isLight: boolean): Judgement {
  const parts = medians(points, PARTS);
  // The buffers of a worker dip by 2 MB now and then, and the end of a dip looks like growth.
  const hasDips = measure === 'memoryBytes' || measure === 'bufferBytes';
  const trend = trendOf(afterWarmUp(hasDips ? peaks(parts) : parts));
  const runMs = (points.at(-1)?.atMs ?? 0) - (points[0]?.atMs ?? 0);
  const tolerated = isLight || runMs < SHORT_RUN_MS ? TOLERATED_IN_SHORT_RUN : TOLERATED_RISE;
  return { trend, isFlat: isFlat(trend, tolerated[measure]) };
}

function afterWarmUp<T>(values: readonly T[]): T[] {
  return values.slice(Math.floor(values.length / 3));
}

const PARTS = 18;
const SNAPSHOTS_MIN = 5;
const MiB = 2 ** 20;
/** A rise of this much is no leak, even if it exceeds 5 %. */
const TOLERATED_RISE: Readonly<Record<Measure, number>> = {
  memoryBytes: 0,
  heapBytes: 0,
  bufferBytes: MiB,
  handles: 1,
  timers: 1,
  logBytes: 2 * SEGMENT_BYTES,
  diskBytes: 3 * SEGMENT_BYTES,
};
const SHORT_RUN_MS = 30 * 60_000;
/**
 * After a short warm-up, V8 still compiles code and enlarges its young generation. And the median of a few seconds may
 * or may not include the sockets and timers of the visiting client.
 */
const TOLERATED_IN_SHORT_RUN = { ...TOLERATED_RISE, memoryBytes: 32 * MiB, heapBytes: 2 * MiB, handles: 5, timers: 10 };
