import type { MemberId } from '../../log-entry.js';
import { DISK_ROOM, type DiskRoom } from '../../log-store.js';
import { isVoter } from '../membership/cluster-config.js';
import { quorumValue } from '../membership/quorum.js';
import type { RaftNode } from '../node.js';
import type { Progress } from '../replication/progress.js';
import type { Leadership } from './leadership.js';
import { transferLeadership } from './transfer.js';

/**
 * The disk space for new entries on a quorum and on the leader, which writes every entry. The leader's own disk does
 * not count during a leadership transfer.
 */
export function groupRoom(node: RaftNode): DiskRoom {
  const { leadership } = node;
  if (leadership === undefined || leadership.transfer !== undefined) return DISK_ROOM.ENOUGH;
  return Math.min(leadership.quorumRoom, node.diskRoom) as DiskRoom;
}

/** Call when the free space on a disk has changed. */
export function updateQuorumRoom(node: RaftNode, leadership: Leadership): void {
  const roomOf = (id: MemberId) =>
    id === node.id ? node.diskRoom : (leadership.peers.get(id)?.diskRoom ?? DISK_ROOM.ENOUGH);
  leadership.quorumRoom = Math.max(DISK_ROOM.NONE, quorumValue(node.config, roomOf)) as DiskRoom;
}

/**
 * Transfers leadership when the leader's disk is full and another voter has more space. Attempts are several election
 * timeouts apart, because the leader accepts no commands during one.
 */
export function leaveFullDisk(node: RaftNode, leadership: Leadership): void {
  if (node.diskRoom === DISK_ROOM.ENOUGH || leadership.transfer !== undefined) return;
  if (node.nowMs < leadership.leaveFullDiskMs) return;
  const target = roomiestVoter(node, leadership);
  if (target === undefined) return;
  leadership.leaveFullDiskMs = node.nowMs + PAUSE_ELECTIONS * node.options.electionTimeoutMs;
  if (transferLeadership(node, target) === undefined) node.outbox.event({ type: 'leavesFullDisk', to: target });
}

/** The voter with the most disk space; the longest log breaks ties. It must have more space than the leader. */
function roomiestVoter(node: RaftNode, leadership: Leadership): MemberId | undefined {
  let best: readonly [MemberId, Progress] | undefined;
  for (const peer of leadership.peers) {
    const [id, { diskRoom, match, state, activeMs }] = peer;
    if (diskRoom === undefined || diskRoom <= node.diskRoom || !isVoter(node.config, id)) continue;
    if (state !== 'replicate' || node.nowMs - activeMs >= node.options.electionTimeoutMs) continue;
    const bestRoom = best?.[1].diskRoom ?? DISK_ROOM.NONE;
    if (best === undefined || diskRoom > bestRoom || (diskRoom === bestRoom && match > best[1].match)) best = peer;
  }
  return best?.[0];
}

const PAUSE_ELECTIONS = 10;
