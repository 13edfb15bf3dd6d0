import { assert } from '../../../base/index.js';
import type { LogEntry, LogIndex, Term } from '../../log-entry.js';
import { logIndex, maxIndex, minIndex, term } from '../ids.js';

/** The index and term of an entry. Two logs that have the same position are equal up to it. */
export interface LogPosition {
  readonly index: LogIndex;
  readonly term: Term;
}

/**
 * The entries in memory. Those up to `base` have been compacted: they were applied, and the disk has them or a
 * snapshot.
 *
 * ```
 *    base            applied   durable      commit        last
 *     |  e e e e e e e | e e e e | e e e e e | e e e e e e |
 *     firstIndex = base + 1
 * ```
 *
 * `applied` is the last entry that was released to the state machine, so `applied <= min(durable, commit)`. `durable`
 * may be before or after `commit`: a quorum can commit entries that this member has not stored yet.
 */
export class RaftLog {
  private base: LogPosition;
  private entries: LogEntry[] = [];
  private committed: LogIndex;
  /** The last entry that is on this member's disk. */
  durable: LogIndex;
  /** The last entry that was released to the state machine. */
  applied: LogIndex;
  /** Payload bytes of the entries in memory. */
  bytes = 0;

  constructor(base: LogPosition) {
    this.base = base;
    this.committed = base.index;
    this.durable = base.index;
    this.applied = base.index;
  }

  get firstIndex(): LogIndex {
    return logIndex(this.base.index + 1);
  }

  get baseIndex(): LogIndex {
    return this.base.index;
  }

  get lastIndex(): LogIndex {
    return logIndex(this.base.index + this.entries.length);
  }

  get last(): LogPosition {
    return this.entries.at(-1) ?? this.base;
  }

  get commit(): LogIndex {
    return this.committed;
  }

  /** The term of an entry; `undefined` when the entry was compacted or does not exist yet. */
  termAt(index: LogIndex): Term | undefined {
    if (index === this.base.index) return this.base.term;
    return this.entries[index - this.base.index - 1]?.term;
  }

  /** Whether this log has the entry. Then all entries before it are equal too (Raft dissertation, section 3.5). */
  holds({ index, term: wanted }: LogPosition): boolean {
    return this.termAt(index) === wanted;
  }

  /** Whether a log whose last entry is `other` is at least as up to date as this one (section 3.6.1). */
  isUpToDate(other: LogPosition): boolean {
    return isAtLeast(other, this.last);
  }

  append(entry: LogEntry): void {
    assert(entry.index === this.lastIndex + 1, 'an entry that follows the last one');
    this.entries.push(withOwnData(entry));
    this.bytes += entry.data.length;
  }

  /**
   * Like `append` for the entries of an empty log, of which there may be millions. The log takes ownership of the
   * array.
   */
  appendAll(entries: LogEntry[]): void {
    assert(this.entries.length === 0, 'an empty log');
    assert(entries.length === 0 || entries[0]?.index === this.lastIndex + 1, 'entries that follow the last one');
    this.entries = entries;
    for (const { data } of entries) this.bytes += data.length;
  }

  /** Removes the entries from `index` on. None of them may be committed. */
  truncate(index: LogIndex): void {
    assert(index > this.committed, 'a truncation after the commit index');
    for (const dropped of this.entries.splice(index - this.base.index - 1)) this.bytes -= dropped.data.length;
    this.durable = minIndex(this.durable, this.lastIndex);
  }

  /** The entries from `from` to `to`, or as many of them as fit into `bytesMax`, but at least one. */
  slice(from: LogIndex, to: LogIndex, bytesMax: number): readonly LogEntry[] {
    const start = from - this.base.index - 1;
    const stop = Math.min(to - this.base.index, this.entries.length);
    let end = start;
    let bytes = 0;
    while (end < stop) {
      bytes += (this.entries[end] as LogEntry).data.length;
      if (bytes > bytesMax && end > start) break;
      end += 1;
    }
    return end > start ? this.entries.slice(start, end) : NO_ENTRIES;
  }

  /** Payload bytes of the entries from `from` to `to`. */
  bytesOf(from: LogIndex, to: LogIndex): number {
    let bytes = 0;
    for (let at = from - this.base.index - 1; at < to - this.base.index; at += 1) {
      bytes += this.entries[at]?.data.length ?? 0;
    }
    return bytes;
  }

  /** The number of `entries` before the first one that this log does not have. */
  countMatching(entries: readonly LogEntry[]): number {
    const differing = entries.findIndex((entry) => !this.holds(entry));
    return differing < 0 ? entries.length : differing;
  }

  /**
   * The last position up to which another log may be equal to this one, when that log has an entry of term `termMax` at
   * `index`. It is the last one at or before `index` whose term is at most `termMax`, so whole terms are skipped in one
   * step (section 3.5).
   */
  agreementHint(index: LogIndex, termMax: Term): LogPosition {
    let at = minIndex(index, this.lastIndex);
    for (;;) {
      const found = this.termAt(at);
      if (found === undefined) return { index: at, term: term(0) };
      if (found <= termMax || at === 0) return { index: at, term: found };
      at = logIndex(at - 1);
    }
  }

  /** Advances the commit index. Returns false when `index` was committed already. */
  commitTo(index: LogIndex): boolean {
    assert(index <= this.lastIndex, 'a commit index within the log');
    if (index <= this.committed) return false;
    this.committed = index;
    return true;
  }

  /** The index up to which entries must be removed so that at most `bytesMax` remain, but not more than `to`. */
  surplusIndex(bytesMax: number, to: LogIndex): LogIndex {
    let bytes = this.bytes;
    let count = 0;
    while (bytes > bytesMax && this.base.index + count < to) {
      bytes -= (this.entries[count] as LogEntry).data.length;
      count += 1;
    }
    return logIndex(this.base.index + count);
  }

  /** Removes the entries up to `index`. */
  compact(index: LogIndex): void {
    assert(index <= this.applied, 'a compaction of applied entries only');
    if (index <= this.base.index) return;
    const dropped = this.entries.splice(0, index - this.base.index);
    for (const entry of dropped) this.bytes -= entry.data.length;
    this.base = { index, term: (dropped.at(-1) as LogEntry).term };
  }

  /** Replaces all entries by a snapshot that ends at `base` and is not durable yet. */
  reset(base: LogPosition): void {
    this.base = base;
    this.entries = [];
    this.bytes = 0;
    this.durable = logIndex(0);
    this.applied = base.index;
    this.committed = maxIndex(this.committed, base.index);
  }
}

/** A view keeps its whole buffer alive, and a small `Buffer` is a view of a pool of 64 KiB. The log keeps entries for long. */
function withOwnData(entry: LogEntry): LogEntry {
  const { data } = entry;
  if (data.buffer.byteLength <= 2 * data.length) return entry;
  return { ...entry, data: Buffer.from(new Uint8Array(data).buffer) };
}

const NO_ENTRIES: readonly LogEntry[] = [];

/** Whether a log that ends at `one` is at least as up to date as a log that ends at `other`. */
export function isAtLeast(one: LogPosition, other: LogPosition): boolean {
  return one.term > other.term || (one.term === other.term && one.index >= other.index);
}
