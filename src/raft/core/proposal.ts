import type { LogIndex, Term } from '../log-entry.js';
import { appendAsLeader } from './log/leader-log.js';
import { isMember } from './membership/cluster-config.js';
import type { RaftNode } from './node.js';

/**
 * Why a proposal was rejected. Nothing was appended then.
 *
 * - `PROPOSAL_NOT_LEADER`: this member is not the leader
 * - `PROPOSAL_TRANSFERRING`: a leadership transfer is in progress
 * - `PROPOSAL_REMOVED`: this leader is being removed from the group
 * - `PROPOSAL_TAIL_FULL`: there are more uncommitted bytes than `uncommittedBytesMax`
 * - `PROPOSAL_CONFIG_PENDING`: another membership change is in progress
 * - `PROPOSAL_TOO_EARLY`: this leader has not committed an entry of its term yet
 * - `PROPOSAL_NOT_CAUGHT_UP`: a learner that would be promoted lacks a part of the log
 */
export type ProposalRejection =
  | 'PROPOSAL_NOT_LEADER'
  | 'PROPOSAL_TRANSFERRING'
  | 'PROPOSAL_REMOVED'
  | 'PROPOSAL_TAIL_FULL'
  | 'PROPOSAL_CONFIG_PENDING'
  | 'PROPOSAL_TOO_EARLY'
  | 'PROPOSAL_NOT_CAUGHT_UP';

/**
 * The index and term of an accepted proposal. It is not committed yet. When the entry at `index` is applied and has the
 * same term, the proposal was executed; when it has another term, the proposal was lost.
 */
export type ProposalResult<Rejection> =
  | { readonly isAccepted: true; readonly index: LogIndex; readonly term: Term }
  | { readonly isAccepted: false; readonly reason: Rejection };

/**
 * Appends one entry for each payload, or none of them, and returns the index of the first. Payloads of any size are
 * accepted when nothing else is uncommitted.
 */
export function propose(node: RaftNode, payloads: readonly Uint8Array[]): ProposalResult<ProposalRejection> {
  const { leadership } = node;
  if (leadership === undefined) return { isAccepted: false, reason: 'PROPOSAL_NOT_LEADER' };
  if (leadership.transfer !== undefined) return { isAccepted: false, reason: 'PROPOSAL_TRANSFERRING' };
  if (!isMember(node.config, node.id)) return { isAccepted: false, reason: 'PROPOSAL_REMOVED' };
  const bytes = payloads.reduce((sum, payload) => sum + payload.length, 0);
  const tail = leadership.uncommittedBytes;
  if (tail > 0 && tail + bytes > node.options.uncommittedBytesMax) {
    return { isAccepted: false, reason: 'PROPOSAL_TAIL_FULL' };
  }
  const index = (node.log.lastIndex + 1) as LogIndex;
  for (const payload of payloads) appendAsLeader(node, leadership, 'commands', payload);
  return { isAccepted: true, index, term: node.term };
}
