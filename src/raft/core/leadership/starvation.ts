import type { RaftOptions } from '../options.js';

/**
 * Lengthens a member's timeouts while it, or the majority that it leads, keeps being late, as under CPU starvation. A
 * new leader would be just as late, so elections would only add load.
 *
 * Only waiting gets longer: that of a follower for its leader, and that of a leader for a quorum. The lease, and the
 * time for which a follower withholds its vote, keep the configured timeout, on which all members must agree. A member
 * that is on time therefore replaces a starved leader as quickly as a dead one.
 */
export class Starvation {
  private readonly electionTimeoutMs: number;
  /** When the last delay ended. */
  private lastMs = Number.NEGATIVE_INFINITY;
  /** The longest of the recent delays, and when it ended. */
  private longest = { delayMs: 0, atMs: Number.NEGATIVE_INFINITY };
  /** Whether there was more than one delay. A single pause says nothing about the future. */
  private isRepeated = false;

  constructor({ electionTimeoutMs }: RaftOptions) {
    this.electionTimeoutMs = electionTimeoutMs;
  }

  /** Records that something was late by `delayMs`, until now. Short delays do not count. */
  noteDelay(delayMs: number, nowMs: number): void {
    if (delayMs < this.electionTimeoutMs / 2) return;
    // Delays that overlap have the same cause.
    this.isRepeated = this.isRecent(this.lastMs, nowMs) && (this.isRepeated || nowMs - delayMs >= this.lastMs);
    this.lastMs = nowMs;
    if (delayMs >= this.longest.delayMs || !this.isRecent(this.longest.atMs, nowMs)) {
      this.longest = { delayMs, atMs: nowMs };
    }
  }

  /** The time to add to the election timeout. A message and its reply may both be delayed. */
  extraMs(nowMs: number): number {
    if (!this.isRepeated || !this.isRecent(this.lastMs, nowMs)) return 0;
    return Math.min(2 * this.longest.delayMs, EXTRA_ELECTIONS_MAX * this.electionTimeoutMs);
  }

  /** Returns to the normal timeouts until the next delay. */
  reset(): void {
    this.isRepeated = false;
  }

  private isRecent(atMs: number, nowMs: number): boolean {
    return nowMs - atMs < MEMORY_ELECTIONS * this.electionTimeoutMs;
  }
}

/** The longest extra wait, in election timeouts. */
export const EXTRA_ELECTIONS_MAX = 5;
/** The timeouts are normal again after this many election timeouts without a delay. */
const MEMORY_ELECTIONS = 20;
