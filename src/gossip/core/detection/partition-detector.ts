import type { NodeId } from '../../../base/index.js';

export interface PartitionReport {
  /** The lost members, as {@link PartitionDetector} counts them. */
  readonly missing: readonly NodeId[];
  /** Members that are alive or suspect, this node included. */
  readonly liveCount: number;
  /** The lost members as a fraction of lost and live members, from 0 to 1. */
  readonly share: number;
}

/**
 * Called once when a partition is suspected, to decide what happens to unreachable members. With `fail` they fail as
 * usual. With `hold` they stay suspect until the partition heals or `partitionHoldMs` elapses.
 */
export type PartitionPolicy = (report: PartitionReport) => 'fail' | 'hold';

export interface PartitionLimits {
  readonly partitionShare: number;
  readonly partitionMembersMin: number;
  readonly partitionWindowMs: number;
}

export type PartitionChange = 'suspected' | 'healed' | undefined;

/**
 * Distinguishes a network partition from single failures: it is suspected when at least `partitionMembersMin` members
 * and a share of `partitionShare` are lost within `partitionWindowMs`. Suspects that do not refute count too, which
 * reports the partition before their suspicions time out. It has healed when the share of lost members is below half of
 * `partitionShare`.
 */
export class PartitionDetector {
  private readonly limits: PartitionLimits;
  private readonly lost = new Map<NodeId, number>();
  private suspected = false;

  constructor(limits: PartitionLimits) {
    this.limits = limits;
  }

  get isSuspected(): boolean {
    return this.suspected;
  }

  /** Called when a member has failed, or would have failed without the policy `hold`. */
  memberLost(id: NodeId, liveCount: number, nowMs: number): PartitionChange {
    if (!this.lost.has(id)) this.lost.set(id, nowMs);
    if (this.suspected) return undefined;
    this.forgetOld(nowMs);
    if (this.lost.size < this.limits.partitionMembersMin) return undefined;
    if (this.lostShare(liveCount) < this.limits.partitionShare) return undefined;
    this.suspected = true;
    return 'suspected';
  }

  /**
   * Called with the members that have been suspect for longer than a refutation takes. They count as lost if that is
   * enough for a partition, and are ignored otherwise.
   */
  membersUnresponsive(ids: readonly NodeId[], liveCount: number, nowMs: number): PartitionChange {
    if (this.suspected) return undefined;
    this.forgetOld(nowMs);
    const silent = ids.filter((id) => !this.lost.has(id));
    if (!this.wouldSuspect(silent.length, liveCount, nowMs)) return undefined;
    for (const id of silent) this.lost.set(id, nowMs);
    this.suspected = true;
    return 'suspected';
  }

  /** Whether this many unresponsive members, in addition to the lost ones, are enough for a partition. */
  wouldSuspect(unresponsiveCount: number, liveCount: number, nowMs: number): boolean {
    this.forgetOld(nowMs);
    const missing = this.lost.size + unresponsiveCount;
    if (missing < this.limits.partitionMembersMin) return false;
    return missing / Math.max(1, liveCount + this.lost.size) >= this.limits.partitionShare;
  }

  /** Called when a member is alive again, has left, or is forgotten. */
  memberRecovered(id: NodeId, liveCount: number): PartitionChange {
    if (!this.lost.delete(id) || !this.suspected) return undefined;
    if (this.lostShare(liveCount) >= this.limits.partitionShare / 2) return undefined;
    this.suspected = false;
    return 'healed';
  }

  report(liveCount: number): PartitionReport {
    return { missing: [...this.lost.keys()], liveCount, share: this.lostShare(liveCount) };
  }

  private lostShare(liveCount: number): number {
    return this.lost.size / Math.max(1, liveCount + this.lost.size);
  }

  private forgetOld(nowMs: number): void {
    for (const [id, lostAtMs] of this.lost) {
      if (nowMs - lostAtMs <= this.limits.partitionWindowMs) return;
      this.lost.delete(id);
    }
  }
}
