import { logIndex } from '../ids.js';
import { appendAsLeader, NO_DATA } from '../log/leader-log.js';
import { syncPeers } from '../membership/membership.js';
import type { RaftNode } from '../node.js';
import { confirmRounds } from '../read-index.js';
import { broadcastHeartbeat } from '../replication/heartbeat.js';
import { becomeFollower, setLeader } from '../transitions.js';
import { leaveFullDisk, updateQuorumSpaceLevel } from './disk-space.js';
import { Leadership } from './leadership.js';
import { quorumContactMs, quorumDeadlineMs } from './lease.js';
import { mayQuiesce, requestQuiescence } from './quiescence.js';
import { abortTransfer, sendTimeoutNowToBest } from './transfer.js';

/**
 * The candidate has won the election. It appends an entry of its own term, because a leader knows the commit index only
 * once such an entry is committed (Raft dissertation, section 6.4). It then announces itself with a heartbeat.
 */
export function becomeLeader(node: RaftNode): void {
  const { log } = node;
  const leadership = new Leadership(node.nowMs, log.bytesOf(logIndex(log.commit + 1), log.lastIndex));
  node.role = 'leader';
  node.leadership = leadership;
  node.votes.clear();
  setLeader(node, node.id);
  node.outbox.event({ type: 'becameLeader', term: node.term });
  syncPeers(node, leadership);
  appendAsLeader(node, leadership, 'noop', NO_DATA);
  // The no-op entry must not delay quiescing: hundreds of groups may elect a leader at the same time.
  leadership.busyMs = Number.NEGATIVE_INFINITY;
  startRound(node, leadership);
}

/** Runs the leader's timers: steps down, aborts a transfer or sends heartbeats. */
export function tickLeader(node: RaftNode, leadership: Leadership): void {
  if (node.isDiskStalled) {
    // Its heartbeats would keep it the leader, although it can no longer write.
    sendTimeoutNowToBest(node, leadership);
    const forMs = node.nowMs - node.persistence.waitingSinceMs;
    becomeFollower(node, node.term, undefined, { reason: 'diskStalled', forMs });
    return;
  }
  if (node.nowMs >= quorumDeadlineMs(node, leadership)) {
    const forMs = node.nowMs - quorumContactMs(node, leadership);
    node.starvation.noteDelay(forMs, node.nowMs);
    becomeFollower(node, node.term, undefined, { reason: 'quorumLost', forMs });
    return;
  }
  if (leadership.transfer !== undefined && node.nowMs >= leadership.transfer.deadlineMs) {
    abortTransfer(node, leadership);
  }
  leaveFullDisk(node, leadership);
  if (node.nowMs < leadership.heartbeatDueMs) return;
  if (mayQuiesce(node, leadership)) requestQuiescence(node, leadership);
  else startRound(node, leadership);
}

/**
 * While the process was paused, the leader could send no heartbeats, so nobody could answer. It gets one heartbeat
 * interval to reach a quorum before it steps down, and no further extension until a quorum has answered.
 */
export function resumeLeader(node: RaftNode, leadership: Leadership): void {
  if (quorumContactMs(node, leadership) > leadership.resumedMs) leadership.resumedMs = node.nowMs;
  startRound(node, leadership);
}

/** The time at which {@link tickLeader} has something to do next. */
export function leaderDeadlineMs(node: RaftNode, leadership: Leadership): number {
  return Math.min(
    leadership.heartbeatDueMs,
    quorumDeadlineMs(node, leadership),
    leadership.transfer?.deadlineMs ?? Number.POSITIVE_INFINITY,
    node.persistence.waitingSinceMs + node.options.diskStallMs,
  );
}

/** Sends heartbeats, and evaluates them immediately: in a group of one, the leader is the quorum. */
function startRound(node: RaftNode, leadership: Leadership): void {
  updateQuorumSpaceLevel(node, leadership); // the members may have changed
  broadcastHeartbeat(node, leadership);
  confirmRounds(node, leadership);
}
