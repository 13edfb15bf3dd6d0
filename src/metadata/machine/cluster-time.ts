/**
 * The time that a leader writes into lease commands. It continues from the highest time that the store has seen and
 * advances with the leader's monotonic clock. The members' clocks therefore need not agree, and leases do not age while
 * there is no leader, or the leader drains.
 *
 * Create one at the start of a leadership, after all entries from earlier terms have been applied.
 */
export class ClusterTime {
  private offsetMs: number;
  private endMs = Number.POSITIVE_INFINITY;

  /**
   * @param clockMs `KvMachine.clockMs` at the beginning of the leadership
   * @param nowMs the monotonic clock at the same moment
   */
  constructor(clockMs: number, nowMs: number) {
    this.offsetMs = clockMs - nowMs;
  }

  /**
   * Skips a period in which the leader was suspended, for example during a VM migration. Renewals that arrived
   * meanwhile have not been read yet, so leases must not age by that time.
   */
  skip(ms: number): void {
    this.offsetMs -= ms;
  }

  /** From now on, the time does not advance beyond `endMs`. */
  stopAt(endMs: number): void {
    this.endMs = endMs;
  }

  /** Cluster time in whole milliseconds for a moment of the monotonic clock. */
  at(nowMs: number): number {
    return Math.max(0, Math.min(this.endMs, Math.floor(nowMs + this.offsetMs)));
  }
}
