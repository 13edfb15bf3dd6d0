import type { LogIndex, MemberId } from '../../log-entry.js';
import { SPACE_LEVEL, type SpaceLevel } from '../../log-store.js';
import type { ReadId } from '../message.js';
import type { FollowerProgress } from '../replication/progress.js';

/** A read that waits until a quorum confirms that the leader is still the leader. */
export interface PendingReadIndex {
  readonly id: ReadId;
  /** The member where the read started: the leader itself, or one that forwarded it. */
  readonly from: MemberId;
  /** The commit index when the read arrived. */
  readonly index: LogIndex;
  /** The first heartbeat round that began after the read arrived. */
  readonly round: number;
}

/** A leadership transfer in progress (Raft dissertation, section 3.10). */
export interface LeadershipTransfer {
  readonly to: MemberId;
  /** The leader rejects proposals until this time. Then it aborts the transfer and remains the leader. */
  deadlineMs: number;
  /** The last entry that the target had acknowledged, and when the leader first saw that. */
  acknowledged: { readonly match: LogIndex; readonly atMs: number };
  /** The target has been told to campaign. */
  isSent: boolean;
}

/** The state that only a leader has. Each term that a member leads begins with a new one. */
export class Leadership {
  /** What the leader knows about the other members. */
  readonly peers = new Map<MemberId, FollowerProgress>();
  readonly rounds = new HeartbeatRounds();
  heartbeatDueMs: number;
  /** When the leader last had anything to do besides heartbeats. */
  busyMs: number;
  /** The first round in which the leader asked to quiesce; 0 if it has sent heartbeats or had work since. */
  quiesceRound = 0;
  /** When the leader's process last resumed after a pause. */
  resumedMs = Number.NEGATIVE_INFINITY;
  /** Payload bytes of entries that are not committed. */
  uncommittedBytes: number;
  transfer: LeadershipTransfer | undefined;
  /**
   * The leader has asked another member to campaign. It must not rely on a lease for the rest of the term, because that
   * request, and the votes that follow it, may arrive at any later time.
   */
  isLeaseOff = false;
  /** The disk space for entries on a quorum, as the members last reported it. */
  quorumSpaceLevel: SpaceLevel = SPACE_LEVEL.ENOUGH;
  /** Before this time the leader does not transfer leadership because of a full disk. */
  leaveFullDiskMs = Number.NEGATIVE_INFINITY;
  /** A member needs a newer snapshot than the last one; see `sendSnapshot`. */
  isSnapshotWanted = false;
  /** Reads that wait until an entry of this term is committed. */
  readsHeld: Pick<PendingReadIndex, 'id' | 'from'>[] = [];
  /** Reads that wait for the answers to a heartbeat round, oldest first. */
  readsWaiting: PendingReadIndex[] = [];

  constructor(nowMs: number, uncommittedBytes: number) {
    this.heartbeatDueMs = nowMs;
    this.busyMs = nowMs;
    this.uncommittedBytes = uncommittedBytes;
  }

  /** Whether a member may be quiesced, because it has not answered a heartbeat since it was asked to quiesce. */
  get hasQuiescedFollowers(): boolean {
    for (const { askedRound, ackedRound } of this.peers.values()) {
      if (askedRound > 0 && ackedRound <= askedRound) return true;
    }
    return false;
  }
}

/**
 * Numbers the leader's heartbeats. When a quorum has answered a round, this member was still the leader when the round
 * began. Reads and the lease rely on the time at which a round was sent, not on that of its answers.
 */
export class HeartbeatRounds {
  /** The last round that was sent; 0 before the first one. */
  current = 0;
  /** The last round that a quorum has answered. */
  confirmed = 0;
  /** The time at which the last confirmed round was sent. */
  confirmedSentMs = Number.NEGATIVE_INFINITY;
  private open: { readonly round: number; readonly sentMs: number }[] = [];

  /** Returns the number of a new round. */
  begin(nowMs: number): number {
    this.current += 1;
    this.open.push({ round: this.current, sentMs: nowMs });
    return this.current;
  }

  /** A quorum has answered `round` or a later one. Returns false when that was already known. */
  confirm(round: number): boolean {
    if (round <= this.confirmed) return false;
    this.confirmed = round;
    while (this.open.length > 0) {
      const oldest = this.open[0];
      if (oldest === undefined || oldest.round > round) break;
      this.confirmedSentMs = oldest.sentMs;
      this.open.shift();
    }
    return true;
  }
}
