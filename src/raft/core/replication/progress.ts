import type { LogEntry, LogIndex } from '../../log-entry.js';
import type { SpaceLevel } from '../../log-store.js';
import { logIndex, maxIndex, minIndex } from '../ids.js';
import type { RaftOptions } from '../options.js';

/**
 * How the leader replicates to a member:
 *
 * - `probe`: it asks whether the member has the entry before `next`, and waits for the answer
 * - `replicate`: it sends appends without waiting for the acknowledgements of earlier ones
 * - `snapshot`: the member needs a snapshot, and gets no appends until it has one
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot';

/**
 * What the leader knows about the log of one other member. Invariant: `match < next`.
 *
 * Appends and their answers arrive in order, but heartbeats overtake them by any amount of time. So only a rejection
 * shows that entries were lost. Any other sign of loss causes an append without entries, which follows those in flight.
 */
export class FollowerProgress {
  /** The last entry that the member has stored durably, as far as it has acknowledged. */
  match = logIndex(0);
  /** The index of the next entry to send. */
  next: LogIndex;
  state: ProgressState = 'probe';
  /** The index of the snapshot that is being transferred, in state `snapshot`. */
  pendingSnapshot = logIndex(0);
  /** The time of the member's last answer in this term. */
  activeMs: number;
  /** The free space on the member's disk; `undefined` until it has answered a heartbeat. */
  spaceLevel: SpaceLevel | undefined;
  /** Set while its disk is full and it is behind. */
  diskStall: DiskStall | undefined;
  /** In state `probe`: an append was sent. The next one waits until the member answers it or a heartbeat. */
  isPaused = false;
  /** In state `probe`: a rejection has shown where the logs match, and no entries were sent since. */
  mayProbeWithEntries = false;
  /** In state `probe`: the last of the entries that such a probe has carried; 0 before that. */
  probedTo = logIndex(0);
  /** An append without entries is due, to find out whether earlier ones were lost. */
  isPingDue = false;
  /** The last heartbeat round that the member has answered. */
  ackedRound = 0;
  /** The last round in which the member was asked to quiesce; 0 when it never was. */
  askedRound = 0;
  /** The last round in which the member has agreed to quiesce. */
  quiesceRound = 0;
  readonly inFlights: InFlights;
  /** The heartbeat round during which the last append was sent. */
  private sentRound = 0;
  /** The highest commit index that the member was told. */
  private sentCommit = logIndex(0);
  /** The last entry of the current catch-up round, as the dissertation calls it. */
  private catchUpTarget: LogIndex;
  private catchUpStartMs: number;
  /** The last catch-up round took less than an election timeout. */
  private wasCatchUpFast = false;
  private readonly electionTimeoutMs: number;

  constructor(lastIndex: LogIndex, nowMs: number, options: RaftOptions) {
    this.next = logIndex(lastIndex + 1);
    this.activeMs = nowMs;
    this.inFlights = new InFlights(options.inFlightEntriesMax, options.inFlightBytesMax);
    this.catchUpTarget = lastIndex;
    this.catchUpStartMs = nowMs;
    this.electionTimeoutMs = options.electionTimeoutMs;
  }

  /**
   * Whether the member answers, and acknowledges new entries within an election timeout (Raft dissertation, section
   * 4.2.1). Only such a learner is promoted, because commits may have to wait for a voter.
   */
  isCaughtUp(nowMs: number): boolean {
    const isShort = (sinceMs: number): boolean => nowMs - sinceMs < this.electionTimeoutMs;
    if (this.state !== 'replicate' || !this.wasCatchUpFast || !this.isAnswering(nowMs)) return false;
    return this.match >= this.catchUpTarget || isShort(this.catchUpStartMs);
  }

  /** Whether the member has answered within an election timeout. */
  isAnswering(nowMs: number): boolean {
    return nowMs - this.activeMs < this.electionTimeoutMs;
  }

  /** Asks whether the member has the entry at `index`, by default the last one that it was sent. */
  becomeProbe(index = logIndex(this.next - 1)): void {
    this.enter('probe');
    this.next = logIndex(maxIndex(this.match, index) + 1);
    this.sentCommit = minIndex(this.sentCommit, logIndex(this.next - 1));
  }

  becomeReplicate(): void {
    this.enter('replicate');
    this.next = logIndex(this.match + 1);
  }

  becomeSnapshot(index: LogIndex): void {
    this.enter('snapshot');
    this.pendingSnapshot = index;
    this.next = logIndex(index + 1);
    this.sentCommit = index;
  }

  /** An append was sent at `nowMs`, during the heartbeat round `round`. */
  sent(entries: readonly LogEntry[], bytes: number, commit: LogIndex, round: number, nowMs: number): void {
    this.sentCommit = commit;
    this.sentRound = round;
    this.isPingDue = false;
    const last = entries.at(-1);
    if (this.state === 'probe') {
      if (this.mayProbeWithEntries && last !== undefined) this.probedTo = last.index;
      this.isPaused = true;
      this.mayProbeWithEntries = false;
      return;
    }
    if (last === undefined) return;
    if (this.match >= this.catchUpTarget) this.beginCatchUp(last.index, nowMs);
    this.next = logIndex(last.index + 1);
    this.inFlights.add(last.index, entries.length, bytes);
  }

  /**
   * The member answered heartbeat `round`. If that was sent after the last append, and there are entries without an
   * acknowledgement, they are slow or lost. An append without entries finds out. It is sent even when the limits of
   * `inFlights` are reached, because all of those appends may be lost.
   */
  answered(round: number, lastIndex: LogIndex): void {
    this.ackedRound = Math.max(this.ackedRound, round);
    if (round <= this.sentRound) return;
    this.isPaused = false;
    if (this.match < lastIndex) this.isPingDue = true;
  }

  /** A heartbeat told the member the commit index `commit`. */
  noteCommitSent(commit: LogIndex): void {
    this.sentCommit = maxIndex(this.sentCommit, commit);
  }

  /** Whether entries that were sent to the member are committed, and it has not been told so. */
  lacksCommit(commit: LogIndex): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** The member has stored the log up to `index`. Returns false when that was already known. */
  accepted(index: LogIndex): boolean {
    const hasAdvanced = index > this.match || (index === this.match && this.state === 'probe');
    if (index > this.match) {
      this.match = index;
      this.next = maxIndex(this.next, logIndex(index + 1));
      this.isPingDue = false; // the answer to a heartbeat has only overtaken this one
    }
    return hasAdvanced;
  }

  /**
   * The member does not have the entry at `rejected`; the logs are equal up to `agreement` at most, or exactly if
   * `isExact`. Outdated answers change nothing.
   *
   * `match` decreases when the member has lost entries that it had acknowledged, in a crash with `memFirst` or by a
   * damaged disk. This is safe, because the leader's commit index stays as it is. Without it, the member would reject
   * every further append, and could never catch up.
   */
  rejected(rejected: LogIndex, agreement: LogIndex, isExact: boolean): void {
    const isCurrent = this.state === 'probe' ? rejected === this.next - 1 : this.inFlights.endsAt(rejected);
    if (this.state === 'snapshot' || !isCurrent) return;
    if (rejected === this.match) this.match = minIndex(this.match, agreement);
    this.becomeProbe(minIndex(logIndex(rejected - 1), agreement));
    this.mayProbeWithEntries = isExact && agreement >= this.match;
  }

  /**
   * The member acknowledged new entries. A catch-up round ends when the member has all entries that the log had when
   * the round began. A member that has the whole log has caught up, however long that took. Its next round begins with
   * the next new entry.
   */
  noteCatchUp(nowMs: number, lastIndex: LogIndex): void {
    if (this.match < this.catchUpTarget) return;
    const isWhole = this.match >= lastIndex;
    this.wasCatchUpFast = isWhole || nowMs - this.catchUpStartMs < this.electionTimeoutMs;
    if (!isWhole) this.beginCatchUp(lastIndex, nowMs);
  }

  private beginCatchUp(target: LogIndex, nowMs: number): void {
    this.catchUpTarget = target;
    this.catchUpStartMs = nowMs;
  }

  private enter(state: ProgressState): void {
    this.state = state;
    this.isPaused = false;
    this.mayProbeWithEntries = false;
    this.probedTo = logIndex(0);
    this.isPingDue = false;
    this.pendingSnapshot = logIndex(0);
    this.inFlights.clear();
  }
}

/**
 * The appends that one member has not acknowledged yet. Their number of entries and their bytes are limited; only the
 * last message may exceed the limits.
 */
class InFlights {
  private readonly entriesMax: number;
  private readonly bytesMax: number;
  /** Unacknowledged appends from index `head` on. */
  private sent: Sent[] = [];
  private head = 0;
  private entries = 0;
  private bytes = 0;

  constructor(entriesMax: number, bytesMax: number) {
    this.entriesMax = entriesMax;
    this.bytesMax = bytesMax;
  }

  get isFull(): boolean {
    return this.entries >= this.entriesMax || this.bytes >= this.bytesMax;
  }

  /** The number of entries without an acknowledgement. */
  get count(): number {
    return this.entries;
  }

  add(lastIndex: LogIndex, entries: number, bytes: number): void {
    this.sent.push({ lastIndex, entries, bytes });
    this.entries += entries;
    this.bytes += bytes;
  }

  /** Whether one of the appends ends with the entry at `index`, which the next append then names as its previous one. */
  endsAt(index: LogIndex): boolean {
    return this.sent.findLastIndex(({ lastIndex }) => lastIndex === index) >= this.head;
  }

  /** The member has acknowledged the log up to `index`. */
  freeTo(index: LogIndex): void {
    for (;;) {
      const oldest = this.sent[this.head];
      if (oldest === undefined || oldest.lastIndex > index) break;
      this.entries -= oldest.entries;
      this.bytes -= oldest.bytes;
      this.head += 1;
    }
    if (this.head < COMPACT_AT && this.head < this.sent.length) return;
    this.sent.splice(0, this.head);
    this.head = 0;
  }

  clear(): void {
    this.sent = [];
    this.head = 0;
    this.entries = 0;
    this.bytes = 0;
  }
}

interface DiskStall {
  readonly match: LogIndex;
  /** When the member is next sent a snapshot, unless it has advanced from `match`. */
  readonly dueMs: number;
  readonly pauseMs: number;
  /** The entry that this snapshot has to cover, once it is due. */
  snapshotIndex?: LogIndex;
}

interface Sent {
  readonly lastIndex: LogIndex;
  readonly entries: number;
  readonly bytes: number;
}

/** The array is compacted when it has this many acknowledged appends, which amortises the cost of moving the others. */
const COMPACT_AT = 256;
