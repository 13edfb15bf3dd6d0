import type { MemberId } from '../../log-entry.js';
import { isVoter } from '../membership/cluster-config.js';
import type { RaftMessage } from '../message.js';
import type { RaftNode } from '../node.js';
import type { FollowerProgress } from '../replication/progress.js';
import type { Leadership } from './leadership.js';
import { wake } from './wake.js';

/**
 * Why a leadership transfer was rejected:
 *
 * - `TRANSFER_NOT_LEADER`: this member is not the leader
 * - `TRANSFER_TARGET`: the target is the leader itself, a learner or not a member
 * - `TRANSFER_BUSY`: another transfer is in progress
 */
export type TransferRejection = 'TRANSFER_NOT_LEADER' | 'TRANSFER_TARGET' | 'TRANSFER_BUSY';

/**
 * Transfers leadership to another voter (Raft dissertation, section 3.10). The leader rejects new proposals and sends
 * the rest of its log; then the target starts an election immediately. The leader aborts the transfer after an election
 * timeout, not counting the time for which the target waits for its disk. It uses no lease for the rest of the term.
 */
export function transferLeadership(node: RaftNode, to: MemberId): TransferRejection | undefined {
  const { leadership } = node;
  if (leadership === undefined) return 'TRANSFER_NOT_LEADER';
  const target = leadership.peers.get(to);
  if (target === undefined || !isVoter(node.config, to)) return 'TRANSFER_TARGET';
  if (leadership.transfer !== undefined) return leadership.transfer.to === to ? undefined : 'TRANSFER_BUSY';
  wake(node);
  const deadlineMs = node.nowMs + node.options.electionTimeoutMs;
  leadership.transfer = { to, deadlineMs, acknowledged: { match: target.match, atMs: node.nowMs }, isSent: false };
  leadership.isLeaseOff = true;
  sendTimeoutNowWhenReady(node, leadership);
  return undefined;
}

/** Tells the target of a transfer to start an election, as soon as it has the whole log. */
export function sendTimeoutNowWhenReady(node: RaftNode, leadership: Leadership): void {
  const { transfer } = leadership;
  if (transfer === undefined || transfer.isSent) return;
  if (leadership.peers.get(transfer.to)?.match !== node.log.lastIndex) return;
  transfer.isSent = true;
  node.outbox.now({ type: 'timeoutNow', to: transfer.to, term: node.term });
}

/**
 * The target of a transfer cannot request votes before its own is durable. Meanwhile it answers its former leader with
 * heartbeat replies that confirm no round, instead of the newer term. The leader thus keeps the others from campaigning,
 * and does not abort the transfer and append entries, with which the target would depose it without being able to win.
 */
export function askForTime(node: RaftNode, from: MemberId, { type, term }: RaftMessage): void {
  if (type !== 'heartbeat' || term !== node.term - 1 || node.isDiskStalled) return;
  node.outbox.now({ type: 'heartbeatReply', to: from, term, round: 0, isBehind: false, diskRoom: node.spaceLevel });
}

/**
 * Call with each heartbeat reply. Extends a transfer while its target only waits for its disk: first to write the last
 * entries, unless it acknowledges none for `diskStallMs`, and then to write its vote (see {@link askForTime}).
 */
export function extendTransfer(node: RaftNode, { transfer, peers }: Leadership, from: MemberId, round: number): void {
  const target = peers.get(from);
  if (transfer?.to !== from || target === undefined) return;
  const { nowMs, log, options } = node;
  if (target.match > transfer.acknowledged.match) transfer.acknowledged = { match: target.match, atMs: nowMs };
  const wasSentAll = target.state === 'replicate' && target.next > log.lastIndex;
  const isWritingEntries = wasSentAll && nowMs - transfer.acknowledged.atMs < options.diskStallMs;
  if (transfer.isSent ? round === 0 : isWritingEntries) transfer.deadlineMs = nowMs + options.electionTimeoutMs;
}

/**
 * Aborts a transfer because the target did not take over in time or is no longer a voter. The leader keeps its role.
 */
export function abortTransfer(node: RaftNode, leadership: Leadership): void {
  if (leadership.transfer === undefined) return;
  node.outbox.event({ type: 'transferAborted', to: leadership.transfer.to });
  leadership.transfer = undefined;
}

/**
 * Aborts a transfer to `to` that nobody waits for, so that the leader accepts proposals again. Once the target has been
 * told to campaign, the transfer continues: a new entry would only make it depose the leader without being able to win.
 */
export function cancelTransfer(node: RaftNode, to: MemberId): void {
  const { leadership } = node;
  if (leadership?.transfer?.to === to && !leadership.transfer.isSent) abortTransfer(node, leadership);
}

/**
 * Asks the voter with the longest log to start an election immediately. A leader that steps down permanently does this,
 * so that the group does not have to wait for an election timeout.
 */
export function sendTimeoutNowToBest(node: RaftNode, leadership: Leadership): void {
  let best: readonly [MemberId, FollowerProgress] | undefined;
  for (const peer of leadership.peers) {
    if (isVoter(node.config, peer[0]) && (best === undefined || peer[1].match > best[1].match)) best = peer;
  }
  leadership.isLeaseOff = true;
  if (best !== undefined) node.outbox.now({ type: 'timeoutNow', to: best[0], term: node.term });
}
