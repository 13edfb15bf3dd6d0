import type { MemberId } from '../../log-entry.js';
import type { ClusterConfig } from './cluster-config.js';

/** The voters of a configuration. Both lists need a majority; `outgoing` is empty unless the configuration is joint. */
export type Electorate = Pick<ClusterConfig, 'voters' | 'outgoing'>;

export type VoteResult = 'won' | 'lost' | 'pending';

/**
 * The greatest value that a quorum has reached. For the indices up to which members have the log, it is the index that
 * a quorum has stored; for the times of their last answers, a quorum has answered since then. In a joint configuration
 * both halves must have reached it (Raft dissertation, section 4.3). `-Infinity` without voters.
 */
export function quorumValue(electorate: Electorate, reachedBy: (id: MemberId) => number): number {
  const incoming = majorityValue(electorate.voters, reachedBy);
  if (electorate.outgoing.length === 0) return incoming;
  return Math.min(incoming, majorityValue(electorate.outgoing, reachedBy));
}

/** The greatest value that a majority of `ids` has reached. */
export function majorityValue(ids: readonly MemberId[], reachedBy: (id: MemberId) => number): number {
  if (ids.length === 0) return Number.NEGATIVE_INFINITY;
  // Leaders call this after each message. For a few numbers, insertion sort is several times as fast as `sort`.
  const values: number[] = [];
  for (const id of ids) {
    const value = reachedBy(id);
    let position = values.length;
    for (; position > 0 && (values[position - 1] as number) < value; position -= 1)
      values[position] = values[position - 1] as number;
    values[position] = value;
  }
  return values[ids.length >> 1] as number;
}

/** How many of the running voters may fail before the group loses its quorum. Negative if it has already lost it. */
export function failuresSurvived<Voter>(voters: readonly Voter[], runs: (voter: Voter) => boolean): number {
  return voters.filter(runs).length - (Math.floor(voters.length / 2) + 1);
}

/** Whether the votes so far decide an election. It cannot be won without voters. */
export function tally(electorate: Electorate, votes: ReadonlyMap<MemberId, boolean>): VoteResult {
  const incoming = majorityVote(electorate.voters, votes);
  if (electorate.outgoing.length === 0) return incoming;
  const outgoing = majorityVote(electorate.outgoing, votes);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}

function majorityVote(ids: readonly MemberId[], votes: ReadonlyMap<MemberId, boolean>): VoteResult {
  let granted = 0;
  let open = 0;
  for (const id of ids) {
    const vote = votes.get(id);
    if (vote === undefined) open += 1;
    else if (vote) granted += 1;
  }
  const needed = (ids.length >> 1) + 1;
  if (granted >= needed) return 'won';
  return granted + open >= needed ? 'pending' : 'lost';
}
