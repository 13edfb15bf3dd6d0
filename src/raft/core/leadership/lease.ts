import { hasCommittedInTerm } from '../log/leader-log.js';
import { quorumValue } from '../membership/quorum.js';
import type { RaftNode } from '../node.js';
import type { Leadership } from './leadership.js';

/**
 * The end of the leader's lease: until then, no other member can have been elected (Raft dissertation, section 6.4.1).
 * Every member of a quorum received a message from the leader after it SENT the last confirmed round, and votes for
 * nobody for an election timeout from then on. Its clock runs at most `clockDriftMax` times as fast as the leader's.
 * `-Infinity` when there is no lease.
 */
export function leaseUntilMs(node: RaftNode, leadership: Leadership): number {
  const { electionTimeoutMs, clockDriftMax } = node.options;
  if (!node.rules.mayUseLease(leadership.isLeaseOff) || !hasCommittedInTerm(node)) return Number.NEGATIVE_INFINITY;
  return leadership.rounds.confirmedSentMs + electionTimeoutMs / clockDriftMax;
}

/** The time at which the leader steps down unless a quorum has answered by then (check-quorum, section 6.2). */
export function quorumDeadlineMs(node: RaftNode, leadership: Leadership): number {
  const { electionTimeoutMs, heartbeatIntervalMs } = node.options;
  const contactMs = quorumContactMs(node, leadership);
  const timeoutMs = electionTimeoutMs + node.starvation.extraMs(contactMs);
  return Math.max(contactMs + timeoutMs, leadership.resumedMs + heartbeatIntervalMs);
}

/** The time of the leader's last contact with a quorum. */
export function quorumContactMs(node: RaftNode, leadership: Leadership): number {
  return quorumValue(node.config, (id) =>
    id === node.id ? Number.POSITIVE_INFINITY : (leadership.peers.get(id)?.activeMs ?? Number.NEGATIVE_INFINITY),
  );
}
