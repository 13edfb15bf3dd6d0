import { assert } from '../../base/index.js';
import type { LogEntry, LogIndex, SnapshotMeta, Term } from '../../raft/index.js';
import type { Truncation } from './record-bodies.js';

/**
 * The range of indices in a log and the term of each, without the entries. The writer uses it to detect conflicting
 * entries, and the recovery to detect gaps. It stores one run for each term, so it stays small for a long log.
 */
export class LogTerms {
  /** Index of the last entry. */
  last: LogIndex;
  private readonly runs: TermRun[];

  /** Describes an empty log whose first entry will follow `index`, which has the given term. */
  constructor(index: LogIndex, term: Term) {
    this.last = index;
    this.runs = [{ first: index, term }];
  }

  /** Index before the first entry. */
  get base(): LogIndex {
    return (this.runs[0] as TermRun).first;
  }

  /** Term of the last entry, or of `base` when the log is empty. */
  get lastTerm(): Term {
    return (this.runs.at(-1) as TermRun).term;
  }

  /** Term of an entry, or 0 for an index before `base`, whose term is not known any more. */
  termAt(index: number): Term {
    return this.runs.findLast((run) => run.first <= index)?.term ?? (0 as Term);
  }

  /** Describes why `entry` cannot follow the last one, or returns `undefined` when it can. */
  problemWith(entry: LogEntry): string | undefined {
    if (entry.index !== this.last + 1) return `entry ${entry.index} follows ${this.last}`;
    if (entry.term < this.lastTerm) return `entry ${entry.index} has term ${entry.term} after ${this.lastTerm}`;
    return undefined;
  }

  append(entry: LogEntry): void {
    assert(entry.index === this.last + 1, 'an entry that follows the last one');
    if (entry.term !== this.lastTerm) this.runs.push({ first: entry.index, term: entry.term });
    this.last = entry.index;
  }

  /** Removes entries from the end. A truncation before `base` leaves an empty log that begins at `from`. */
  truncate({ from, previousTerm }: Truncation): void {
    const last = (from - 1) as LogIndex;
    if (last < this.base) {
      this.reset({ index: last, term: previousTerm });
      return;
    }
    while ((this.runs.at(-1) as TermRun).first > last) this.runs.pop();
    this.last = last;
  }

  reset({ index, term }: Pick<SnapshotMeta, 'index' | 'term'>): void {
    this.runs.splice(0, this.runs.length, { first: index, term });
    this.last = index;
  }

  /** Makes `index` the new `base`, so that the runs of old terms do not accumulate. */
  compact(index: LogIndex): void {
    if (index <= this.base || index > this.last) return;
    const term = this.termAt(index);
    const kept = this.runs.filter((run) => run.first > index);
    this.runs.splice(0, this.runs.length, { first: index, term }, ...kept);
  }
}

interface TermRun {
  readonly first: LogIndex;
  readonly term: Term;
}
