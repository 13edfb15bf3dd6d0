import type { BenchOptions, SuiteNames } from './arguments.js';
import type { Goal } from './goal.js';
import type { Progress } from './progress.js';
import type { Row } from './row.js';

/** A benchmark suite with its cases, systems and goals. */
export interface Suite extends SuiteNames {
  readonly goals: readonly Goal[];
  /** What `--plot` draws: the figures that the benchmarks page quotes. */
  readonly charts?: readonly ChartedFigure[];
  /** The metrics that `--plot` draws for each case if there are no `charts`. Default: its first one, and `p99Ms`. */
  readonly plotted?: readonly string[];
  /** What `--plot` draws instead of bar charts. */
  curves?(rows: readonly Row[]): LoadCurve[];
  /** Replaces the usual table of the results. */
  table?(rows: readonly Row[]): string;
  /** Describes the parameters of a run in one line, for the header. */
  describe(options: BenchOptions): string;
  /** Describes what `--datagram` means in this run, for the header. Default: it is `transport.datagramBytesMax` of all nodes. */
  datagrams?(options: BenchOptions): string;
  /** @param timelines if the suite adds any, `--plot` draws them instead of the rows */
  run(options: BenchOptions, progress: Progress, timelines: Timeline[]): Promise<Row[]>;
}

/** A metric of a case, and the heading of its chart. */
export interface ChartedFigure extends Pick<Row, 'case' | 'metric'> {
  readonly title: string;
  readonly unit: string;
  readonly better: 'higher' | 'lower';
}

/** The heartbeat latency of one system over time. */
export interface Timeline {
  /** Timelines with the same title share a chart. */
  readonly title: string;
  readonly label: string;
  /** When the transfer begins and ends. An abandoned one has no end. */
  readonly beginSeconds: number;
  readonly endSeconds: number | undefined;
  readonly points: readonly (readonly [seconds: number, latencyMs: number])[];
}

/** The successful calls of one system against the offered load. */
export interface LoadCurve {
  /** Curves with the same title share a chart. */
  readonly title: string;
  readonly label: string;
  /** In calls per second. */
  readonly capacity: number;
  readonly points: readonly (readonly [timesCapacity: number, callsPerSecond: number])[];
}

/** The requested names in the order of the suite; all names when none was requested. */
export function selected(all: readonly string[], requested: readonly string[]): string[] {
  return all.filter((name) => requested.length === 0 || requested.includes(name));
}
