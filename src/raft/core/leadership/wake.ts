import type { MemberId } from '../../log-entry.js';
import type { RaftMessage } from '../message.js';
import type { RaftNode } from '../node.js';

/**
 * Call when there is work for the group, or when a member may have lost contact with its leader. See `quiescence.ts`.
 *
 * @param isAppending whether an entry follows. It wakes the other members, so that they need no heartbeat for that
 */
export function wake(node: RaftNode, isAppending = false): void {
  const { leadership, nowMs } = node;
  if (leadership !== undefined) {
    leadership.busyMs = nowMs;
    leadership.quiesceRound = 0;
  }
  if (!node.isQuiesced) return;
  node.resetElectionTimer(); // this also ends quiescence
  if (leadership === undefined) return;
  // The other members had nothing to reply to while quiesced, so their election timeout for a reply starts now.
  for (const peer of leadership.peers.values()) peer.activeMs = nowMs;
  leadership.heartbeatDueMs = isAppending ? nowMs + node.options.heartbeatIntervalMs : nowMs;
}

/**
 * Wakes the group if the message shows that its sender expects heartbeats: it campaigns, or sends a heartbeat reply
 * that answers no round. A quiesced follower leaves other members to the leader, but a leader that campaigns is no
 * longer the leader.
 */
export function wakeIfHeartbeatsExpected(node: RaftNode, from: MemberId, message: RaftMessage): void {
  const { leadership, leader, isQuiesced } = node;
  const isCampaign = message.type === 'preVoteRequest' || message.type === 'voteRequest';
  if (!isCampaign && !(message.type === 'heartbeatReply' && message.round === 0)) return;
  if (leadership === undefined ? isQuiesced && from === leader : leadership.peers.has(from)) wake(node);
}
