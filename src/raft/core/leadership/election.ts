import type { MemberId } from '../../log-entry.js';
import { term } from '../ids.js';
import { tally } from '../membership/quorum.js';
import type { PreVoteReply, PreVoteRequest, VoteReply, VoteRequest } from '../message.js';
import type { RaftNode } from '../node.js';
import { becomeFollower, setLeader } from '../transitions.js';
import { becomeLeader } from './leader.js';
import { maySupport } from './lost-entries.js';

/**
 * Asks the other voters whether they would vote for this member (Raft dissertation, section 9.6). Only when a quorum
 * would does a real election follow, so that a member which cannot win does not disturb the leader with a new term.
 *
 * An election takes two disk writes in a row, the candidate's and a voter's, which may outlast any election timeout.
 * The pre-vote keeps the next election from cancelling it: a member that is still writing its vote neither asks for
 * pre-votes nor answers them, and votes that arrive during a pre-vote still count.
 */
export function startPreVote(node: RaftNode): void {
  node.role = 'preCandidate';
  setLeader(node, undefined);
  node.preVotes.clear();
  node.resetElectionTimer();
  requestPreVotes(node);
  countPreVote(node, node.id, true);
}

/**
 * Call when the usual election timeout has passed, but this member does not campaign yet: it is starved and still waits
 * for its leader, or its election waits for a disk. It may have the only copy of an acknowledged entry, and a member
 * that lost the entry abstains only briefly unless it learns of a longer log (`lost-entries.ts`). So the member sends
 * the requests of a pre-vote, which change no term and no vote, without starting one.
 */
export function announceLog(node: RaftNode): void {
  node.announceDueMs = node.nowMs + node.options.electionTimeoutMs;
  // A pre-candidate that has voted for another member since must not count the replies for its old pre-vote.
  node.preVotes.clear();
  requestPreVotes(node);
}

function requestPreVotes(node: RaftNode): void {
  const next = term(node.term + 1);
  for (const to of otherVoters(node)) {
    node.outbox.now({ type: 'preVoteRequest', to, term: next, last: node.log.last });
  }
}

/** Starts an election in a new term (section 3.4). This member's own vote counts when it is durable. */
export function startElection(node: RaftNode, isTransfer: boolean): void {
  node.term = term(node.term + 1);
  node.vote = node.id;
  node.role = 'candidate';
  node.isTransferElection = isTransfer;
  setLeader(node, undefined);
  node.votes.clear();
  node.resetElectionTimer();
  for (const to of otherVoters(node)) {
    node.outbox.afterPersist({ type: 'voteRequest', to, term: node.term, last: node.log.last, isTransfer });
  }
}

/**
 * The leader transfers leadership to this member (section 3.10). No pre-vote is needed, and the voters may disregard
 * the old leader. A member that may have lost entries does not take over, because the leader may not know of the loss.
 */
export function onTimeoutNow(node: RaftNode): void {
  if (node.role === 'follower' && node.isPromotable && maySupport(node, node.log.last)) startElection(node, true);
}

/** The connection to the leader broke, so it is not merely late, and a starved follower stops waiting longer for it. */
export function onLeaderUnreachable(node: RaftNode): void {
  node.starvation.reset();
  node.electionDeadlineMs = Math.min(node.electionDeadlineMs, node.announceDueMs);
}

export function onPreVoteReply(node: RaftNode, from: MemberId, message: PreVoteReply): void {
  if (!node.isInPreVote) return;
  // The grant belongs to an earlier attempt when it is for another term.
  if (message.isGranted && message.term !== node.term + 1) return;
  countPreVote(node, from, message.isGranted);
}

export function onVoteReply(node: RaftNode, from: MemberId, message: VoteReply): void {
  // Only a member that has been a candidate since its last contact with a leader has a vote of its own in the tally.
  const isLateGrant = node.role === 'preCandidate' && node.votes.has(node.id) && message.isGranted;
  if (node.role === 'candidate' || isLateGrant) countVote(node, from, message.isGranted);
}

/**
 * The term and the vote are durable now, so the messages that waited for them leave and the election timeout starts.
 * It is longer by the duration of the write, because the disks of the other voters may be as slow as this one.
 */
export function onVoteDurable(node: RaftNode, writeMs: number): void {
  if (node.leader !== undefined) return;
  node.resetElectionTimer();
  node.electionDeadlineMs += Math.min(writeMs, node.options.diskStallMs);
  if (node.role === 'candidate') countVote(node, node.id, true);
}

function countVote(node: RaftNode, from: MemberId, isGranted: boolean): void {
  if (!node.votes.has(from)) node.votes.set(from, isGranted);
  const result = tally(node.config, node.votes);
  if (result === 'lost') becomeFollower(node, node.term, undefined);
  else if (result === 'won') becomeLeader(node);
}

function countPreVote(node: RaftNode, from: MemberId, isGranted: boolean): void {
  if (!node.preVotes.has(from)) node.preVotes.set(from, isGranted);
  const result = tally(node.config, node.preVotes);
  if (result === 'lost') becomeFollower(node, node.term, undefined);
  else if (result === 'won') startElection(node, false);
}

function otherVoters(node: RaftNode): MemberId[] {
  const { voters, outgoing } = node.config;
  return [...new Set([...voters, ...outgoing])].filter((id) => id !== node.id);
}

/**
 * Votes at most once per term, and only for a candidate whose log is at least as up to date as this one (Raft
 * dissertation, sections 3.4 and 3.6.1). `checkTerm` has dropped requests that arrive while a leader is alive.
 *
 * Learners vote too, and so do nodes that do not know their own membership: a learner may have been promoted without
 * knowing it yet. The candidate counts only the votes of those who are voters in its own configuration.
 */
export function onVoteRequest(node: RaftNode, from: MemberId, message: VoteRequest): void {
  const isFree = node.vote === from || (node.vote === undefined && node.leader === undefined);
  const isGranted = message.term === node.term && isFree && maySupport(node, message.last);
  if (isGranted) {
    node.vote = from;
    node.resetElectionTimer();
  }
  node.outbox.afterPersist({ type: 'voteReply', to: from, term: node.term, isGranted });
}

/** Answers whether this member would vote for the candidate, without a change of state (section 9.6). */
export function onPreVoteRequest(node: RaftNode, from: MemberId, message: PreVoteRequest): void {
  const isGranted = message.term > node.term && maySupport(node, message.last);
  // A rejection tells the candidate the term of this member, so that it campaigns in a later one next time. Otherwise a
  // member with a longer log in an older term and one with a shorter log in a newer term could reject each other
  // forever.
  node.outbox.now({ type: 'preVoteReply', to: from, term: isGranted ? message.term : node.term, isGranted });
}
