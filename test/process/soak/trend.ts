/** The least-squares line through a time series. */
export interface Trend {
  readonly mean: number;
  /** By how much the line rises from the first value to the last; negative when it falls. */
  readonly rise: number;
  /** The standard error of `rise`: how much of it the noise of the values may have caused. */
  readonly error: number;
}

export interface Point {
  readonly atMs: number;
  readonly value: number;
}

export function trendOf(points: readonly Point[]): Trend {
  const count = points.length;
  const meanMs = points.reduce((sum, { atMs }) => sum + atMs, 0) / count;
  const mean = points.reduce((sum, { value }) => sum + value, 0) / count;
  let [together, spread] = [0, 0];
  for (const { atMs, value } of points) {
    together += (atMs - meanMs) * (value - mean);
    spread += (atMs - meanMs) ** 2;
  }
  const lastsMs = (points.at(-1)?.atMs ?? 0) - (points[0]?.atMs ?? 0);
  if (spread === 0) return { mean, rise: 0, error: 0 };
  const slope = together / spread;
  const misses = points.reduce((sum, { atMs, value }) => sum + (value - mean - slope * (atMs - meanMs)) ** 2, 0);
  const error = count > 2 ? Math.sqrt(misses / (count - 2) / spread) * lastsMs : 0;
  return { mean, rise: slope * lastsMs, error };
}

/**
 * The medians of equal parts of a series. A short disturbance, for example when the machine was busy with something else,
 * does not show in them.
 */
export function medians(points: readonly Point[], parts = 12): Point[] {
  const size = Math.max(1, Math.ceil(points.length / parts));
  const found: Point[] = [];
  for (let start = 0; start < points.length; start += size) {
    const part = points.slice(start, start + size).sort((a, b) => a.value - b.value);
    const { atMs } = points[start + (part.length >> 1)] as Point;
    found.push({ atMs, value: (part[part.length >> 1] as Point).value });
  }
  return found;
}

/**
 * The running maximum of a metric. The kernel reclaims memory from idle processes and later returns it, which looks
 * like growth at the end of the dip.
 */
export function peaks(points: readonly Point[]): Point[] {
  let peak = Number.NEGATIVE_INFINITY;
  return points.map(({ atMs, value }) => {
    peak = Math.max(peak, value);
    return { atMs, value: peak };
  });
}

/**
 * * Whether the line rises by no more than 5 % of the mean, or by no more than one `unit`, beyond what noise explains.
 * The allowance for noise is capped at the same amount.
 */
export function isFlat({ mean, rise, error }: Trend, unit = 1): boolean {
  const riseMax = Math.max(mean * RISE_MAX, unit);
  return rise - Math.min(2 * error, riseMax) <= riseMax;
}

const RISE_MAX = 0.05;
