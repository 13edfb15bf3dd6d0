import { READ_MS, STALL_MS } from '../../../base/index.js';

/**
 * When this process has stood still, the heartbeats and answers that came meanwhile are not read yet. So a moment passes
 * before a member gives up its leader or its own leadership. A leader notices it by its late heartbeats. A follower
 * has no such sign, and always waits for that moment before an election.
 */
export class Lateness {
  /** When a deadline last passed unread messages by, and how long ago the deadline was. */
  private atMs = Number.NEGATIVE_INFINITY;
  private byMs = 0;

  /** Before this time, no deadline of the core counts. */
  get readUntilMs(): number {
    return this.atMs + READ_MS;
  }

  /** Returns whether the moment begins now. */
  notices(nowMs: number, deadlineMs: number, isLeader: boolean): boolean {
    const byMs = nowMs - deadlineMs;
    const isLate = isLeader ? byMs > STALL_MS : byMs >= 0;
    if (!isLate || nowMs <= this.atMs + STALL_MS) return false;
    this.atMs = nowMs;
    this.byMs = byMs;
    return true;
  }

  /** For how long this process has stood still, if it went on within the last `recentMs`; 0 otherwise. */
  stalledMs(nowMs: number, recentMs: number): number {
    return nowMs - this.atMs < recentMs && this.byMs > STALL_MS ? this.byMs : 0;
  }
}
