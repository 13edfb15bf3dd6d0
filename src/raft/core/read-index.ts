import type { LogIndex, MemberId } from '../log-entry.js';
import type { Leadership, PendingReadIndex } from './leadership/leadership.js';
import { leaseUntilMs } from './leadership/lease.js';
import { wake } from './leadership/wake.js';
import { hasCommittedInTerm } from './log/leader-log.js';
import { quorumValue } from './membership/quorum.js';
import type { ReadId, ReadIndexReply, ReadIndexRequest, ReadMode } from './message.js';
import type { RaftNode } from './node.js';
import { broadcastHeartbeat } from './replication/heartbeat.js';

/**
 * Starts a linearizable read, which needs no log entry (Raft dissertation, section 6.4). The leader notes its commit
 * index and sends a heartbeat round. When a quorum has answered, it was still the leader after the read began, and any
 * state machine that has applied the log up to that index may answer the read. Reads that arrive during a round share
 * the next one.
 */
export function requestRead(node: RaftNode, mode: ReadMode): ReadId {
  const id = node.nextReadId as ReadId;
  node.nextReadId += 1;
  if (node.leadership !== undefined) addRead(node, node.leadership, id, node.id, mode);
  else if (node.leader === undefined) node.outbox.readRejected(id, 'READ_NO_LEADER');
  else node.outbox.now({ type: 'readIndexRequest', to: node.leader, term: node.term, id, mode });
  return id;
}

export function onReadIndexRequest(node: RaftNode, from: MemberId, { id, mode }: ReadIndexRequest): void {
  if (node.leadership !== undefined) addRead(node, node.leadership, id, from, mode);
  else node.outbox.now({ type: 'readIndexReply', to: from, term: node.term, id, index: undefined });
}

export function onReadIndexReply(node: RaftNode, { id, index }: ReadIndexReply): void {
  if (index === undefined) node.outbox.readRejected(id, 'READ_LEADERSHIP_LOST');
  else node.outbox.readReady(id, index);
}

/** Starts the reads that arrived before the leader had committed an entry of its term. */
export function startHeldReads(node: RaftNode, leadership: Leadership): void {
  if (leadership.readsHeld.length === 0 || !hasCommittedInTerm(node)) return;
  const held = leadership.readsHeld;
  leadership.readsHeld = [];
  const round = leadership.rounds.current + 1;
  for (const { id, from } of held) leadership.readsWaiting.push({ id, from, index: node.log.commit, round });
  beginRound(node, leadership);
}

/** Call after a member has answered a heartbeat. Answers the reads whose round a quorum has answered. */
export function confirmRounds(node: RaftNode, leadership: Leadership): void {
  const { rounds, peers } = leadership;
  const confirmed = quorumValue(node.config, (id) =>
    id === node.id ? rounds.current : (peers.get(id)?.ackedRound ?? 0),
  );
  if (!rounds.confirm(confirmed)) return;
  node.starvation.noteDelay(node.nowMs - rounds.confirmedSentMs, node.nowMs);
  const waiting = leadership.readsWaiting;
  const open = waiting.findIndex((read) => read.round > confirmed);
  leadership.readsWaiting = open < 0 ? [] : waiting.slice(open);
  for (const read of open < 0 ? waiting : waiting.slice(0, open)) answer(node, read, read.index);
  if (leadership.readsWaiting.length > 0) beginRound(node, leadership);
}

function addRead(node: RaftNode, leadership: Leadership, id: ReadId, from: MemberId, mode: ReadMode): void {
  wake(node);
  if (leadership.readsHeld.length + leadership.readsWaiting.length >= node.options.readsPendingMax) {
    rejectRead(node, id, from);
    return;
  }
  if (!hasCommittedInTerm(node)) {
    leadership.readsHeld.push({ id, from });
    return;
  }
  const index = node.log.commit;
  if (mode === 'lease' && node.nowMs < leaseUntilMs(node, leadership)) {
    answer(node, { id, from }, index);
    return;
  }
  const { rounds } = leadership;
  leadership.readsWaiting.push({ id, from, index, round: rounds.current + 1 });
  if (rounds.confirmed === rounds.current) beginRound(node, leadership);
}

function beginRound(node: RaftNode, leadership: Leadership): void {
  if (leadership.rounds.confirmed < leadership.rounds.current) return; // `confirmRounds` begins the next one
  broadcastHeartbeat(node, leadership);
  confirmRounds(node, leadership); // in a group of one, the leader is the quorum
}

function answer(node: RaftNode, { id, from }: Pick<PendingReadIndex, 'id' | 'from'>, index: LogIndex): void {
  if (from === node.id) node.outbox.readReady(id, index);
  else node.outbox.now({ type: 'readIndexReply', to: from, term: node.term, id, index });
}

function rejectRead(node: RaftNode, id: ReadId, from: MemberId): void {
  if (from === node.id) node.outbox.readRejected(id, 'READ_QUEUE_FULL');
  else node.outbox.now({ type: 'readIndexReply', to: from, term: node.term, id, index: undefined });
}
