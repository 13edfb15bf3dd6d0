import type { AppendAccept, AppendRequest, RaftMessage } from '../core/message.js';
import type { MemberId } from '../log-entry.js';

/**
 * Delays appends that only announce a commit, while entries follow each other closely. The next entry or heartbeat
 * carries the same commit index, and the delayed message is then dropped. To the core, it looks like a slow or lost
 * message.
 *
 * The notification is sent immediately after an isolated entry, and when the follower needs it to serve a read.
 */
export class CommitNotifications {
  /** The time at which `expire` should be called. */
  dueMs = Number.POSITIVE_INFINITY;
  private readonly followers = new Map<MemberId, FollowerState>();
  private readonly transmit: (message: RaftMessage) => void;
  private readonly holdMsMax: number;
  private heldCount = 0;
  /** How many more messages are sent without delay, because the last delay expired without a new entry. */
  private undelayedLeft = 0;

  constructor(transmit: (message: RaftMessage) => void, holdMsMax: number) {
    this.transmit = transmit;
    this.holdMsMax = holdMsMax;
  }

  /**
   * Sends a message now, later or not at all.
   *
   * @param busyGroups number of groups that share the node's time; with more, each gets its next entry later
   */
  send(message: RaftMessage, nowMs: number, busyGroups: number): void {
    if (message.type === 'appendRequest') {
      if (this.holds(message, nowMs, busyGroups)) return;
    } else if (message.type === 'heartbeat' || message.type === 'quietRequest') {
      const follower = this.followers.get(message.to);
      if (follower?.held !== undefined && message.commit >= follower.held.commit) this.take(follower);
    } else if (message.type === 'readIndexReply') {
      const follower = this.followerOf(message.to);
      // The core may produce the commit notification after this reply.
      follower.isWaiting ||= (message.index ?? 0) > follower.commit;
      this.releaseTo(follower);
    }
    this.transmit(message);
  }

  /** No entry arrived in time. The writer may be waiting for the notification, as with a contended lock. */
  expire(): void {
    this.undelayedLeft = UNDELAYED_COMMITS * this.heldCount;
    this.release();
  }

  /** Sends all messages that are held. */
  release(): void {
    for (const follower of this.followers.values()) this.releaseTo(follower);
  }

  /**
   * Call when the leader or the members change. The next notification is sent immediately, because it may be the last
   * one for a member.
   */
  reset(): void {
    this.release();
    this.followers.clear();
  }

  private holds(message: AppendRequest, nowMs: number, busyGroups: number): boolean {
    const { entries, previous, commit } = message;
    const follower = this.followerOf(message.to);
    const isCommitOnly = entries.length === 0 && previous.index === follower.index && commit > follower.commit;
    const isUndelayed = isCommitOnly && this.undelayedLeft > 0 && busyGroups <= 1;
    if (isUndelayed) this.undelayedLeft -= 1;
    const mayWait = isCommitOnly && !isUndelayed && !follower.isWaiting && follower.pauseMs < PAUSE_MS_MAX * busyGroups;
    follower.index = previous.index + entries.length;
    follower.commit = commit;
    follower.isWaiting = false;
    if (entries.length > 0) {
      follower.pauseMs = nowMs - follower.entryMs;
      follower.entryMs = nowMs;
    }
    if (!mayWait) {
      this.take(follower);
      return false;
    }
    if (this.heldCount === 0) this.dueMs = nowMs + Math.min(HOLD_MS * busyGroups, this.holdMsMax);
    if (follower.held === undefined) this.heldCount += 1;
    follower.held = message;
    return true;
  }

  private releaseTo(follower: FollowerState): void {
    const held = this.take(follower);
    if (held !== undefined) this.transmit(held);
  }

  private take(follower: FollowerState): AppendRequest | undefined {
    const { held } = follower;
    if (held === undefined) return undefined;
    follower.held = undefined;
    this.heldCount -= 1;
    if (this.heldCount === 0) this.dueMs = Number.POSITIVE_INFINITY;
    return held;
  }

  private followerOf(id: MemberId): FollowerState {
    let follower = this.followers.get(id);
    if (follower === undefined) {
      const [entryMs, pauseMs] = [Number.NEGATIVE_INFINITY, Number.POSITIVE_INFINITY];
      follower = { index: 0, commit: 0, entryMs, pauseMs, isWaiting: false, held: undefined };
      this.followers.set(id, follower);
    }
    return follower;
  }
}

interface FollowerState {
  /** The last entry and the commit index of the last append for this follower. */
  index: number;
  commit: number;
  /** When it was last sent an entry, and how long after the one before. */
  entryMs: number;
  pauseMs: number;
  /** It was told to apply entries for a read, and does not know yet that they are committed. */
  isWaiting: boolean;
  held: AppendRequest | undefined;
}

/**
 * Delays redundant acknowledgements. A follower receives two messages per write: the entry, and then the commit
 * notification. Its reply to the second duplicates the first, so it waits a few milliseconds and is dropped if the
 * acknowledgement of a later entry covers it. Under steady load this saves one message per write.
 *
 * It must be sent eventually, because an empty append may also probe whether earlier acknowledgements were lost.
 */
export class RedundantAccepts {
  /** The time at which `takeDue` returns a message. */
  dueMs = Number.POSITIVE_INFINITY;
  private last: AppendAccept | undefined;
  private held: AppendAccept | undefined;

  /** Returns whether to send the message now. */
  shouldSend(message: RaftMessage, nowMs: number): boolean {
    if (message.type !== 'appendAccept') return true;
    const { last } = this;
    if (last?.match !== message.match || last.term !== message.term || last.to !== message.to) {
      this.last = message;
      this.take();
      return true;
    }
    if (this.held === undefined) this.dueMs = nowMs + ACCEPT_HOLD_MS;
    this.held = message;
    return false;
  }

  /** Returns the message that has to be sent now, if there is one. */
  takeDue(nowMs: number): AppendAccept | undefined {
    return nowMs >= this.dueMs ? this.take() : undefined;
  }

  private take(): AppendAccept | undefined {
    const { held } = this;
    this.held = undefined;
    this.dueMs = Number.POSITIVE_INFINITY;
    return held;
  }
}

/** Watches and eventual reads on a follower see the last write of a burst this much later. */
const HOLD_MS = 4;
/** After a longer pause between two entries, a third one is not expected soon. */
const PAUSE_MS_MAX = 10;
/**
 * Number of commits that are announced without delay after a delay has expired. Does not apply among busy groups, where
 * that is normal.
 */
const UNDELAYED_COMMITS = 32;

/** Delaying a reply this long only delays the retransmission of lost appends. */
const ACCEPT_HOLD_MS = 25;
