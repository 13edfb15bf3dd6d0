import type { MemberId } from '../../log-entry.js';
import { SPACE_LEVEL } from '../../log-store.js';
import { minIndex } from '../ids.js';
import { hasCommittedInTerm } from '../log/leader-log.js';
import { isJoint } from '../membership/cluster-config.js';
import type { Heartbeat, QuietReply, QuietRequest } from '../message.js';
import type { RaftNode } from '../node.js';
import { confirmRounds } from '../read-index.js';
import { onHeartbeatReply } from '../replication/heartbeat-reply.js';
import type { FollowerProgress } from '../replication/progress.js';
import type { Leadership } from './leadership.js';
import { quorumContactMs } from './lease.js';
import { wake } from './wake.js';

/**
 * An idle group is quiesced: its leader sends no heartbeats, and its followers expect none. They rely on the leader's
 * node instead, which sends the other nodes a node heartbeat with its epoch at short intervals, once for all groups. A
 * quiesced follower keeps its leader as long as node heartbeats arrive with the epoch in which the leader asked to
 * quiesce. The node starts a new epoch on every restart, and when it stops leading a group whose followers may be
 * quiesced.
 *
 * The group wakes up when there is work, when a member campaigns, and when the driver reports a change in a node's
 * liveness. The lease of a quiesced leader expires as usual, an election timeout after it was last confirmed. So
 * quiescence affects when elections start, but not which reads a leader may serve.
 */
export function requestQuiescence(node: RaftNode, leadership: Leadership): void {
  const { term, log, epoch = 0 } = node;
  const round = leadership.rounds.begin(node.nowMs);
  if (leadership.quiesceRound === 0) leadership.quiesceRound = round;
  leadership.heartbeatDueMs = node.nowMs + node.options.heartbeatIntervalMs;
  for (const [to, progress] of leadership.peers) {
    const commit = minIndex(progress.match, log.commit);
    // The log of a member that is down may differ after its last acknowledgement, so this member must stay awake.
    if (commit < log.lastIndex) node.outbox.now({ type: 'heartbeat', to, term, commit, round });
    else {
      node.outbox.now({ type: 'quietRequest', to, term, commit, round, epoch });
      progress.askedRound = round;
    }
    progress.noteCommitSent(commit);
  }
  confirmRounds(node, leadership); // in a group of one, the leader is the quorum
  quiesce(node, leadership);
}

/**
 * The heartbeat that replaces the request while the leader's node is not live in that epoch. The member stays awake.
 */
export function heartbeatOf({ to, term, commit, round }: QuietRequest): Heartbeat {
  return { type: 'heartbeat', to, term, commit, round };
}

/** Whether all members that are not down have the whole log, and the leader has nothing else to do. */
export function mayQuiesce(node: RaftNode, leadership: Leadership): boolean {
  const { log, options, nowMs, epoch } = node;
  if (epoch === undefined || nowMs - leadership.busyMs < options.quietAfterMs) return false;
  if (leadership.transfer !== undefined || leadership.readsHeld.length + leadership.readsWaiting.length > 0)
    return false;
  if (log.commit < log.lastIndex || log.durable < log.lastIndex || !hasCommittedInTerm(node)) return false;
  if (isJoint(node.config) || node.spaceLevel !== SPACE_LEVEL.ENOUGH) return false;
  if (nowMs - quorumContactMs(node, leadership) >= options.electionTimeoutMs) return false;
  for (const [id, progress] of leadership.peers) {
    const { state, match, spaceLevel } = progress;
    if (isPresumedDown(node, id, progress)) continue;
    if (state !== 'replicate' || match < log.lastIndex || spaceLevel !== SPACE_LEVEL.ENOUGH) return false;
    if (!progress.isAnswering(nowMs)) return false;
  }
  return true;
}

/**
 * The group does not stay awake for a member that has been down for a long time: the first node heartbeat after its
 * return wakes the group. If its node is already live, nothing would wake the group, and a learner never campaigns. So
 * a member on a live node does not count as down.
 */
function isPresumedDown(node: RaftNode, id: MemberId, { activeMs }: FollowerProgress): boolean {
  const { nowMs, options } = node;
  return nowMs - activeMs >= Math.max(options.electionTimeoutMs, options.quietAfterMs) && !node.isNodeAlive(id);
}

/** A follower agrees if it has the whole log, and has received nothing newer from the leader. */
export function onQuietRequest(node: RaftNode, from: MemberId, { commit, round }: QuietRequest): void {
  const { log, term } = node;
  const isNewRound = node.noteRound(round);
  const isQuiesced = isNewRound && commit === log.lastIndex && node.restoring === undefined && !node.mayLackEntries;
  if (isQuiesced) log.commitTo(commit);
  node.isQuiesced = isQuiesced;
  node.outbox.now({ type: 'quietReply', to: from, term, round, isQuiet: isQuiesced });
}

/** The leader is quiesced when all members that are not down have agreed since it sent the last heartbeat. */
export function onQuietReply(node: RaftNode, leadership: Leadership, from: MemberId, reply: QuietReply): void {
  const { round, isQuiet } = reply;
  const progress = leadership.peers.get(from);
  if (progress === undefined) return;
  const { spaceLevel = SPACE_LEVEL.ENOUGH } = progress;
  onHeartbeatReply(node, leadership, from, { round, isBehind: false, diskRoom: spaceLevel });
  if (isQuiet) progress.quiesceRound = Math.max(progress.quiesceRound, round);
  quiesce(node, leadership);
}

/**
 * The driver lost or regained contact with a node. The group wakes up and continues as if all members had exchanged
 * heartbeats until the last contact with their nodes.
 */
export function onNodeChange(node: RaftNode, lastHeartbeatMs: (member: MemberId) => number): void {
  const { leadership, leader, nowMs, options } = node;
  if (!node.isQuiesced) return;
  wake(node);
  if (leadership !== undefined) {
    for (const [id, peer] of leadership.peers) peer.activeMs = Math.min(nowMs, lastHeartbeatMs(id));
  } else if (leader !== undefined) {
    node.leaderContactMs = Math.max(node.leaderContactMs, Math.min(nowMs, lastHeartbeatMs(leader)));
    const silentMs = Math.min(nowMs - node.leaderContactMs, options.electionTimeoutMs);
    node.electionDeadlineMs -= silentMs;
    node.announceDueMs -= silentMs;
    // If the leader is still there, this wakes it.
    const { term, spaceLevel } = node;
    node.outbox.now({ type: 'heartbeatReply', to: leader, term, round: 0, isBehind: false, diskRoom: spaceLevel });
  }
}

function quiesce(node: RaftNode, { peers, quiesceRound }: Leadership): void {
  if (quiesceRound === 0) return;
  for (const [id, progress] of peers)
    if (progress.quiesceRound < quiesceRound && !isPresumedDown(node, id, progress)) return;
  node.isQuiesced = true;
}
