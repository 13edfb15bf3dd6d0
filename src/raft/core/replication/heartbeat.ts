import type { MemberId } from '../../log-entry.js';
import { minIndex } from '../ids.js';
import type { Leadership } from '../leadership/leadership.js';
import type { Heartbeat } from '../message.js';
import type { RaftNode } from '../node.js';

/** Starts a heartbeat round to all other members, including learners. */
export function broadcastHeartbeat(node: RaftNode, leadership: Leadership): void {
  const round = leadership.rounds.begin(node.nowMs);
  leadership.quiesceRound = 0;
  leadership.heartbeatDueMs = node.nowMs + node.options.heartbeatIntervalMs;
  for (const [to, progress] of leadership.peers) {
    // The log of the member may differ after the last entry that it has acknowledged.
    const commit = minIndex(progress.match, node.log.commit);
    node.outbox.now({ type: 'heartbeat', to, term: node.term, commit, round });
    progress.noteCommitSent(commit);
  }
}

/**
 * A heartbeat commits only entries that this member has acknowledged. If the log ends before them, the member has lost
 * entries. It tells the leader, which then looks for the end of the log.
 */
export function onHeartbeat(node: RaftNode, from: MemberId, { commit, round }: Heartbeat): void {
  node.noteRound(round);
  const isBehind = commit > node.log.lastIndex;
  if (!isBehind) node.log.commitTo(commit);
  const { term, spaceLevel } = node;
  node.outbox.now({ type: 'heartbeatReply', to: from, term, round, isBehind, diskRoom: spaceLevel });
}

/** Tells the leader immediately that the free space on this disk has changed. Round 0 answers no heartbeat. */
export function sendSpaceLevel({ leader, term, spaceLevel, outbox }: RaftNode): void {
  if (leader !== undefined)
    outbox.now({ type: 'heartbeatReply', to: leader, term, round: 0, isBehind: false, diskRoom: spaceLevel });
}
