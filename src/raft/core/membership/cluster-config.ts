import type { NodeId } from '../../../base/index.js';
import type { MemberId } from '../../log-entry.js';

/** A member of the group and the node that it runs on. */
export interface RaftMember {
  readonly id: MemberId;
  readonly node: NodeId;
}

/**
 * The members of the group, and which of them vote (Raft dissertation, sections 4.2 and 4.3). It is immutable;
 * `conf-change.ts` makes new ones. A member uses a configuration as soon as its entry is in the log, committed or not.
 */
export interface ClusterConfig {
  /** All members that the lists below name, by ascending id. */
  readonly members: readonly RaftMember[];
  /** Members whose votes and acknowledgements count. Never empty. */
  readonly voters: readonly MemberId[];
  /**
   * The voters of the previous configuration. The list is empty unless the configuration is joint. Then every decision
   * needs a majority of `voters` and a majority of `outgoing`.
   */
  readonly outgoing: readonly MemberId[];
  /** Members that receive the log, but do not vote. */
  readonly learners: readonly MemberId[];
  /** Members of `outgoing` that become learners when the joint configuration ends. */
  readonly learnersNext: readonly MemberId[];
}

/** The configuration of a node that has not received one yet. It can only wait for a leader's log. */
export const EMPTY_CONFIG: ClusterConfig = { members: [], voters: [], outgoing: [], learners: [], learnersNext: [] };

export function isJoint(config: ClusterConfig): boolean {
  return config.outgoing.length > 0;
}

/** Whether the member votes, in either half of a joint configuration. */
export function isVoter(config: ClusterConfig, id: MemberId): boolean {
  return config.voters.includes(id) || config.outgoing.includes(id);
}

export function isMember(config: ClusterConfig, id: MemberId): boolean {
  return config.members.some((member) => member.id === id);
}
