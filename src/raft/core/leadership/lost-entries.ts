import { isAtLeast, type LogPosition } from '../log/log.js';
import type { AppendRequest } from '../message.js';
import type { RaftNode } from '../node.js';
import { EXTRA_ELECTIONS_MAX } from './starvation.js';

/**
 * Call when starting a member that may have lost acknowledged entries. Such an entry may have existed only here and on
 * one other member. Without that member, this one could help elect a leader that lacks the entry, and an acknowledged
 * write would be lost. So it waits until a leader has sent it everything (compare section 4.3 of "Viewstamped
 * Replication Revisited", Liskov and Cowling, 2012).
 *
 * A leader is elected without this member unless a majority crashed at the same time. In that case nobody has the lost
 * entries, except perhaps a member of the minority. So the wait ends after some election timeouts: first this member
 * votes, so that the one with the longest log can win, and later it campaigns itself.
 */
export function waitForEntries(node: RaftNode): void {
  const isAlone = node.config.voters.length <= 1;
  // In its first term a group has no leader yet, so there was nothing to acknowledge.
  if (isAlone || node.term <= FIRST_TERM) return;
  node.abstainUntilMs = node.nowMs + ABSTAIN_ELECTIONS * node.options.electionTimeoutMs;
  node.resetElectionTimer();
}

/**
 * Call with the end of a candidate's log. If a candidate that has the lost entries is starved or has a slow disk, its
 * election takes longer than this member abstains. So the member allows it the time for its wait and its writes, and
 * meanwhile neither campaigns nor supports a candidate with a shorter log.
 */
export function noteCandidate(node: RaftNode, last: LogPosition): void {
  if (!node.mayLackEntries || isAtLeast(node.bestCandidate?.last ?? node.log.last, last)) return;
  const { electionTimeoutMs, diskStallMs } = node.options;
  const electionMs = EXTRA_ELECTIONS_MAX * electionTimeoutMs + ELECTION_FLUSHES_MAX * diskStallMs;
  node.bestCandidate = { last, untilMs: node.abstainUntilMs + electionMs };
  node.resetElectionTimer();
}

/** Whether this member may vote for a candidate whose log ends at `last` (Raft dissertation, section 3.6.1). */
export function maySupport(node: RaftNode, last: LogPosition): boolean {
  const { bestCandidate: best } = node;
  if (node.mayLackEntries || !node.log.isUpToDate(last)) return false;
  return best === undefined || node.nowMs >= best.untilMs || isAtLeast(last, best.last);
}

/**
 * Call after an append. The member has all entries again when it has every one that the leader knows to be committed, and
 * the last of them is of the leader's own term: only then does the leader know of all commits (section 6.4).
 */
export function noteEntriesReceived(node: RaftNode, { commit }: AppendRequest): void {
  const { log } = node;
  const isWaiting = node.mayLackEntries || node.bestCandidate !== undefined;
  if (!isWaiting || commit > log.commit || log.termAt(log.commit) !== node.term) return;
  node.abstainUntilMs = Number.NEGATIVE_INFINITY;
  node.bestCandidate = undefined;
  node.resetElectionTimer();
}

const FIRST_TERM = 1;
const ABSTAIN_ELECTIONS = 3;
/** The candidate and a voter each write a vote, which may have to wait for a flush in progress. */
const ELECTION_FLUSHES_MAX = 4;
