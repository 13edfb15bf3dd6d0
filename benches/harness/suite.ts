import type { BenchOptions, SuiteNames } from './arguments.js';
import type { Goal } from './goal.js';
import type { Progress } from './progress.js';
import type { Row } from './row.js';

/** A benchmark suite with its cases, systems and goals. */
export interface Suite extends SuiteNames {
  readonly goals: readonly Goal[];
  /** The metrics that `--plot` draws. A case without them is drawn with its first one. Default: the first ones, and `p99Ms`. */
  readonly plotted?: readonly string[];
  /** Describes the parameters of a run in one line, for the header. */
  describe(options: BenchOptions): string;
  /** Describes what `--datagram` means in this run, for the header. Default: it is `transport.datagramBytesMax` of all nodes. */
  datagrams?(options: BenchOptions): string;
  run(options: BenchOptions, progress: Progress): Promise<Row[]>;
}

/** The requested names in the order of the suite; all names when none was requested. */
export function selected(all: readonly string[], requested: readonly string[]): string[] {
  return all.filter((name) => requested.length === 0 || requested.includes(name));
}
