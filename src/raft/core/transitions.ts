import type { MemberId, Term } from '../log-entry.js';
import type { StepDown } from './effects.js';
import type { Leadership } from './leadership/leadership.js';
import type { RaftNode } from './node.js';

/** Makes the member a follower in `term`, the current one or a newer one. `leader` is `undefined` until it is known. */
export function becomeFollower(
  node: RaftNode,
  term: Term,
  leader: MemberId | undefined,
  why: StepDown = { reason: 'newerTerm' },
): void {
  if (node.leadership !== undefined) {
    rejectReads(node, node.leadership);
    const { hasQuiescedFollowers } = node.leadership;
    node.outbox.event({ type: 'steppedDown', term: node.term, hasQuiescedFollowers, ...why });
  }
  if (term !== node.term) {
    node.term = term;
    node.vote = undefined;
  }
  node.role = 'follower';
  node.leadership = undefined;
  node.votes.clear();
  setLeader(node, leader);
  node.resetElectionTimer();
}

/** Sets the leader of the current term. */
export function setLeader(node: RaftNode, leader: MemberId | undefined): void {
  if (node.leader === leader) return;
  node.leader = leader;
  node.outbox.event({ type: 'leaderChanged', leader, term: node.term });
}

/** Call when the latest configuration in the log has changed. */
export function reportConfigChange(node: RaftNode): void {
  const { index, config } = node.configs.latest;
  node.outbox.event({ type: 'configChanged', index, config });
  // Until now this member may have had no vote. Its election timeout begins when it has one.
  if (node.role === 'follower' && node.electionDeadlineMs <= node.nowMs) node.resetElectionTimer();
}

/** Reports a message that no correct member sends. It is a sign of damage or of an attack. */
export function reportViolation(node: RaftNode, from: MemberId, what: string): void {
  node.outbox.event({ type: 'peerViolation', from, what });
}

function rejectReads(node: RaftNode, leadership: Leadership): void {
  for (const { id, from } of [...leadership.readsHeld, ...leadership.readsWaiting]) {
    if (from === node.id) node.outbox.readRejected(id, 'READ_LEADERSHIP_LOST');
    else node.outbox.now({ type: 'readIndexReply', to: from, term: node.term, id, index: undefined });
  }
}
