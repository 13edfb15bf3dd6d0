import type { MemberId } from '../../log-entry.js';
import { term } from '../ids.js';
import { tally } from '../membership/quorum.js';
import type { PreVoteReply, VoteReply } from '../message.js';
import type { RaftNode } from '../node.js';
import { becomeFollower, setLeader } from '../transitions.js';
import { becomeLeader } from './leader.js';

/**
 * Asks the other voters whether they would vote for this member (Raft dissertation, section 9.6). Only when a quorum
 * would does a real election follow, so that a member which cannot win does not disturb the leader with a new term.
 */
export function startPreVote(node: RaftNode): void {
  node.role = 'preCandidate';
  setLeader(node, undefined);
  node.votes.clear();
  node.votes.set(node.id, true);
  node.resetElectionTimer();
  const next = term(node.term + 1);
  for (const to of otherVoters(node)) {
    node.outbox.now({ type: 'preVoteRequest', to, term: next, last: node.log.last });
  }
  evaluateVotes(node);
}

/** Starts an election in a new term (section 3.4). This member's own vote counts when it is durable. */
export function startElection(node: RaftNode, isTransfer: boolean): void {
  node.term = term(node.term + 1);
  node.vote = node.id;
  node.role = 'candidate';
  setLeader(node, undefined);
  node.votes.clear();
  node.resetElectionTimer();
  for (const to of otherVoters(node)) {
    node.outbox.afterPersist({ type: 'voteRequest', to, term: node.term, last: node.log.last, isTransfer });
  }
}

/**
 * The leader hands over to this member (section 3.10). No pre-vote is needed, and the voters may disregard the old
 * leader. A member that may have lost entries does not take over, because the leader may not know of the loss.
 */
export function onTimeoutNow(node: RaftNode): void {
  if (node.role === 'follower' && node.isPromotable && !node.mayLackEntries) startElection(node, true);
}

export function onPreVoteReply(node: RaftNode, from: MemberId, message: PreVoteReply): void {
  if (node.role !== 'preCandidate') return;
  // The grant belongs to an earlier attempt when it is for another term.
  if (message.isGranted && message.term !== node.term + 1) return;
  countVote(node, from, message.isGranted);
}

export function onVoteReply(node: RaftNode, from: MemberId, message: VoteReply): void {
  if (node.role === 'candidate') countVote(node, from, message.isGranted);
}

/** Counts the candidate's own vote, which is durable now. */
export function countOwnVote(node: RaftNode): void {
  countVote(node, node.id, true);
}

function countVote(node: RaftNode, from: MemberId, isGranted: boolean): void {
  if (!node.votes.has(from)) node.votes.set(from, isGranted);
  evaluateVotes(node);
}

/** Ends the pre-vote or election when the votes so far decide it. */
function evaluateVotes(node: RaftNode): void {
  const result = tally(node.config, node.votes);
  if (result === 'lost') becomeFollower(node, node.term, undefined);
  else if (result === 'won' && node.role === 'candidate') becomeLeader(node);
  else if (result === 'won') startElection(node, false);
}

function otherVoters(node: RaftNode): MemberId[] {
  const { voters, outgoing } = node.config;
  return [...new Set([...voters, ...outgoing])].filter((id) => id !== node.id);
}
