import type { MemberId } from '../../log-entry.js';
import { SPACE_LEVEL, type SpaceLevel } from '../../log-store.js';
import { isVoter } from '../membership/cluster-config.js';
import { quorumValue } from '../membership/quorum.js';
import type { RaftNode } from '../node.js';
import type { FollowerProgress } from '../replication/progress.js';
import { sendSnapshot } from '../replication/send-appends.js';
import type { Leadership } from './leadership.js';
import { transferLeadership } from './transfer.js';

/**
 * The disk space for new entries on a quorum and on the leader, which writes every entry. The leader's own disk does
 * not count during a leadership transfer.
 */
export function groupSpaceLevel(node: RaftNode): SpaceLevel {
  const { leadership } = node;
  if (leadership === undefined || leadership.transfer !== undefined) return SPACE_LEVEL.ENOUGH;
  return Math.min(leadership.quorumSpaceLevel, node.spaceLevel) as SpaceLevel;
}

/** Call when the free space on a disk has changed. */
export function updateQuorumSpaceLevel(node: RaftNode, leadership: Leadership): void {
  const levelOf = (id: MemberId) =>
    id === node.id ? node.spaceLevel : (leadership.peers.get(id)?.spaceLevel ?? SPACE_LEVEL.ENOUGH);
  leadership.quorumSpaceLevel = Math.max(SPACE_LEVEL.NONE, quorumValue(node.config, levelOf)) as SpaceLevel;
}

/**
 * Transfers leadership when the leader's disk is full and another voter has more space. Attempts are several election
 * timeouts apart, because the leader accepts no commands during one.
 */
export function leaveFullDisk(node: RaftNode, leadership: Leadership): void {
  if (node.spaceLevel === SPACE_LEVEL.ENOUGH || leadership.transfer !== undefined) return;
  if (node.nowMs < leadership.leaveFullDiskMs) return;
  const target = voterWithMostSpace(node, leadership);
  if (target === undefined) return;
  leadership.leaveFullDiskMs = node.nowMs + PAUSE_ELECTIONS * node.options.electionTimeoutMs;
  if (transferLeadership(node, target) === undefined) node.outbox.event({ type: 'leavesFullDisk', to: target });
}

/**
 * Sends snapshots, with backoff, to a member that is stuck behind on a full disk.
 *
 * One disk fills first, and its reserve goes to the writes that the other two accept. A client then deletes its keys. The
 * member cannot log the deletion, so its own snapshots stay too large to store, and its log is never released. A snapshot
 * from after the deletion fits, and releases the log.
 */
export function relieveFullDisk(
  node: RaftNode,
  leadership: Leadership,
  to: MemberId,
  progress: FollowerProgress,
): void {
  const { nowMs, log, options } = node;
  const { match, diskStall } = progress;
  if (progress.spaceLevel === SPACE_LEVEL.ENOUGH || match >= log.commit) {
    progress.diskStall = undefined;
    return;
  }
  let pauseMs = PAUSE_ELECTIONS * options.electionTimeoutMs;
  if (diskStall?.match === match) {
    if (nowMs < diskStall.dueMs || progress.state === 'snapshot') return;
    diskStall.snapshotIndex ??= log.applied;
    if ((node.snapshot?.index ?? 0) < diskStall.snapshotIndex) {
      leadership.isSnapshotWanted = true;
      return;
    }
    if (diskStall.snapshotIndex > match) sendSnapshot(node, leadership, to, progress);
    pauseMs = Math.min(2 * diskStall.pauseMs, PAUSE_ELECTIONS_MAX * options.electionTimeoutMs);
  }
  progress.diskStall = { match, dueMs: nowMs + pauseMs, pauseMs };
}

/** The voter with the most disk space; the longest log breaks ties. It must have more space than the leader. */
function voterWithMostSpace(node: RaftNode, leadership: Leadership): MemberId | undefined {
  let best: readonly [MemberId, FollowerProgress] | undefined;
  for (const peer of leadership.peers) {
    const [id, { spaceLevel, match, state, activeMs }] = peer;
    if (spaceLevel === undefined || spaceLevel <= node.spaceLevel || !isVoter(node.config, id)) continue;
    if (state !== 'replicate' || node.nowMs - activeMs >= node.options.electionTimeoutMs) continue;
    const bestLevel = best?.[1].spaceLevel ?? SPACE_LEVEL.NONE;
    if (best === undefined || spaceLevel > bestLevel || (spaceLevel === bestLevel && match > best[1].match))
      best = peer;
  }
  return best?.[0];
}

const PAUSE_ELECTIONS = 10;
/** A follower with a full disk gets snapshots at most this far apart: 5 minutes with the default election timeout. */
const PAUSE_ELECTIONS_MAX = 500;
