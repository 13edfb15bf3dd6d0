import type { HardState, LogEntry, LogIndex, SnapshotMeta } from '../../log-entry.js';
import type { Persist } from '../effects.js';
import { logIndex, maxIndex, minIndex } from '../ids.js';

/** What became durable when a write finished. */
export interface Durable {
  readonly lastIndex: LogIndex;
  readonly snapshot: SnapshotMeta | undefined;
}

/**
 * Tracks the writes to the log store that are not durable yet, in order.
 *
 * Each write has a number. The index and term of its last entry would not identify it: an entry with index 5 and term 2
 * may be written, overwritten by one of term 3, and written again. When the first of these writes finishes, the third
 * one need not be durable (the ABA problem). A truncation therefore lowers the index that the unfinished writes make
 * durable.
 */
export class Persistence {
  /** The index of the first entry that no write includes yet. */
  next: LogIndex;
  /** A snapshot that has replaced the log. The next write includes it. */
  snapshot: SnapshotMeta | undefined;
  /** When the disk last completed a flush of this log. */
  progressMs = Number.NEGATIVE_INFINITY;
  private sequence = 0;
  private pendingWrites: PendingWrite[] = [];
  private issuedState: HardState;
  private durableState: HardState;

  constructor(next: LogIndex, hardState: HardState) {
    this.next = next;
    this.issuedState = hardState;
    this.durableState = hardState;
  }

  /** The number of the last write; 0 before the first one. */
  get lastSequence(): number {
    return this.sequence;
  }

  /** The time at which the oldest unfinished write began; `Infinity` when there is none. */
  get oldestMs(): number {
    return this.pendingWrites[0]?.issuedMs ?? Number.POSITIVE_INFINITY;
  }

  /**
   * Since when a write has been waiting without any progress of the disk; `Infinity` when none waits. A write may queue
   * behind other flushes, so its own age overstates how slow the disk is.
   */
  get waitingSinceMs(): number {
    return Math.max(this.oldestMs, this.progressMs);
  }

  /** Whether a snapshot, a term or a vote has to be written. */
  isDue({ term, vote }: HardState): boolean {
    return this.snapshot !== undefined || term !== this.issuedState.term || vote !== this.issuedState.vote;
  }

  /** Whether this term and this vote are on the disk. */
  isDurable({ term, vote }: Pick<HardState, 'term' | 'vote'>): boolean {
    return term === this.durableState.term && vote === this.durableState.vote;
  }

  /**
   * Returns the next write, or `undefined` when nothing has to be written. A new commit index alone causes no write: it
   * is stored with the next one.
   */
  issue(entries: readonly LogEntry[], hardState: HardState, nowMs: number): Persist | undefined {
    const { snapshot, issuedState } = this;
    if (entries.length === 0 && !this.isDue(hardState)) return undefined;
    const isVoteNew = hardState.term !== issuedState.term || hardState.vote !== issuedState.vote;
    const written = isVoteNew || hardState.commit !== issuedState.commit ? hardState : undefined;
    this.sequence += 1;
    this.issuedState = hardState;
    this.snapshot = undefined;
    const lastIndex = entries.at(-1)?.index ?? snapshot?.index ?? logIndex(0);
    this.next = maxIndex(this.next, logIndex(lastIndex + 1));
    this.pendingWrites.push({ sequence: this.sequence, lastIndex, hardState: written, snapshot, issuedMs: nowMs });
    return { sequence: this.sequence, snapshot, entries, hardState: written };
  }

  /** The entries from `index` on were removed from the log. */
  truncated(index: LogIndex): void {
    this.next = minIndex(this.next, index);
    for (const write of this.pendingWrites) write.lastIndex = minIndex(write.lastIndex, logIndex(index - 1));
  }

  /** The whole log was replaced by `snapshot`. */
  replacedBy(snapshot: SnapshotMeta): void {
    this.truncated(logIndex(1));
    for (const write of this.pendingWrites) write.snapshot = undefined;
    this.snapshot = snapshot;
    this.next = logIndex(snapshot.index + 1);
  }

  /** The write with the number `sequence` and all earlier ones are durable. Returns what that makes durable. */
  complete(sequence: number): Durable {
    let lastIndex = logIndex(0);
    let snapshot: SnapshotMeta | undefined;
    for (;;) {
      const oldest = this.pendingWrites[0];
      if (oldest === undefined || oldest.sequence > sequence) return { lastIndex, snapshot };
      this.pendingWrites.shift();
      lastIndex = maxIndex(lastIndex, oldest.lastIndex);
      this.durableState = oldest.hardState ?? this.durableState;
      snapshot = oldest.snapshot ?? snapshot;
    }
  }
}

/** A write that has not finished. */
interface PendingWrite {
  readonly sequence: number;
  lastIndex: LogIndex;
  readonly hardState: HardState | undefined;
  snapshot: SnapshotMeta | undefined;
  readonly issuedMs: number;
}
