import { type Electorate, quorumValue } from '../core/membership/quorum.js';
import type { Heartbeat, RaftMessage } from '../core/message.js';
import type { MemberId } from '../log-entry.js';

/**
 * Saves the heartbeats that a stream of linearizable reads does not need. Each read starts a heartbeat round, which the
 * fastest quorum confirms. While rounds follow each other closely, the heartbeats for the other, spare members are held,
 * and dropped when the round is confirmed. If that takes too long, they are sent, and another quorum can answer. To the
 * core, this looks like a slow or lost message.
 *
 * A spare member still receives several heartbeats per heartbeat interval, and each one that has a new commit index.
 */
export class SpareHeartbeats {
  /** The time at which `release` should be called. */
  dueMs = Number.POSITIVE_INFINITY;
  private readonly followers = new Map<MemberId, Follower>();
  private readonly leader: MemberId;
  private readonly transmit: (message: RaftMessage) => void;
  /** A member whose last heartbeat is older receives the next one immediately. */
  private readonly gapMsMax: number;
  private confirmedRound = 0;

  constructor(leader: MemberId, transmit: (message: RaftMessage) => void, heartbeatIntervalMs: number) {
    this.leader = leader;
    this.transmit = transmit;
    this.gapMsMax = heartbeatIntervalMs / HEARTBEATS_PER_INTERVAL;
  }

  /** Sends a message now, later or not at all. */
  send(message: RaftMessage, nowMs: number): void {
    if (message.type !== 'heartbeat') {
      this.transmit(message);
      return;
    }
    const follower = this.followerOf(message.to);
    if (follower.isSpare && message.commit === follower.commit && nowMs - follower.sentMs < this.gapMsMax) {
      follower.held = message;
      this.dueMs = Math.min(this.dueMs, nowMs + Math.min(HOLD_MS, this.gapMsMax));
      return;
    }
    follower.held = undefined;
    follower.commit = message.commit;
    follower.sentMs = nowMs;
    this.transmit(message);
  }

  /** A member has answered a heartbeat of the current term. */
  answered(from: MemberId, round: number, electorate: Electorate): void {
    const answering = this.followers.get(from);
    if (answering === undefined || round <= this.confirmedRound) return;
    answering.round = Math.max(answering.round, round);
    const confirmed = quorumValue(electorate, this.roundOf);
    if (confirmed <= this.confirmedRound) return;
    this.confirmedRound = confirmed;
    let isHolding = false;
    for (const follower of this.followers.values()) {
      follower.isSpare = follower.round < confirmed;
      if (follower.held !== undefined && follower.held.round <= confirmed) follower.held = undefined;
      isHolding ||= follower.held !== undefined;
    }
    if (!isHolding) this.dueMs = Number.POSITIVE_INFINITY;
  }

  /** Sends all heartbeats that are held. */
  release(): void {
    this.dueMs = Number.POSITIVE_INFINITY;
    for (const follower of this.followers.values()) {
      const { held } = follower;
      follower.held = undefined;
      if (held !== undefined) this.transmit(held);
    }
  }

  /** Call when the leader or the members change. The next round goes to all members. */
  reset(): void {
    this.release();
    this.followers.clear();
    this.confirmedRound = 0;
  }

  private readonly roundOf = (id: MemberId): number =>
    id === this.leader ? Number.POSITIVE_INFINITY : (this.followers.get(id)?.round ?? 0);

  private followerOf(id: MemberId): Follower {
    let follower = this.followers.get(id);
    if (follower === undefined) {
      follower = { round: 0, isSpare: false, commit: 0, sentMs: Number.NEGATIVE_INFINITY, held: undefined };
      this.followers.set(id, follower);
    }
    return follower;
  }
}

interface Follower {
  /** The last round that it answered before that round was confirmed. */
  round: number;
  /** The last round was confirmed without its answer. */
  isSpare: boolean;
  /** The commit index and the time of the last heartbeat that was not held. */
  commit: number;
  sentMs: number;
  held: Heartbeat | undefined;
}

/** When a member of the fastest quorum stalls, one read takes this much longer. */
const HOLD_MS = 4;
const HEARTBEATS_PER_INTERVAL = 8;
