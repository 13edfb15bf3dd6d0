import { LIMITS, type NodeId } from '../../../base/index.js';
import type { LogIndex, MemberId } from '../../log-entry.js';
import { type ClusterConfig, isJoint, isMember, type RaftMember } from './cluster-config.js';

/** One change to one member. Several of them may take effect together (Raft dissertation, section 4.3). */
export type MemberChange =
  /**
   * Adds a node, at most one at a time. Its id is the index of the entry. The node must not be told the id before the
   * entry is committed, because until then the entry of another leader may take the same index and add another node.
   */
  | { readonly type: 'addLearner'; readonly node: NodeId }
  /** Makes a learner a voter. The leader rejects it until the learner has caught up. */
  | { readonly type: 'promote'; readonly id: MemberId }
  /** Makes a voter a learner. */
  | { readonly type: 'demote'; readonly id: MemberId }
  | { readonly type: 'remove'; readonly id: MemberId };

/**
 * Why a membership change is not possible:
 *
 * - `CONFIG_EMPTY`: the change is empty, or would leave no voter
 * - `CONFIG_TWO_JOIN`: it would add more than one node, and both would get the same id
 * - `CONFIG_MEMBER_UNKNOWN`: it names a member that does not exist
 * - `CONFIG_MEMBER_TWICE`: it names a member twice, or adds a node that is already a member
 * - `CONFIG_ROLE`: it promotes a member that is not a learner, or demotes one that is not a voter
 * - `CONFIG_TOO_LARGE`: the group would have more than 64 members
 */
export type ConfigRejection =
  | 'CONFIG_EMPTY'
  | 'CONFIG_TWO_JOIN'
  | 'CONFIG_MEMBER_UNKNOWN'
  | 'CONFIG_MEMBER_TWICE'
  | 'CONFIG_ROLE'
  | 'CONFIG_TOO_LARGE';

/**
 * The joint configuration between `current`, which is not joint, and the configuration after `changes`. Every
 * membership change begins with the entry of such a configuration. `index` is the index of that entry.
 */
export function enterJoint(
  current: ClusterConfig,
  changes: readonly MemberChange[],
  index: LogIndex,
): ClusterConfig | ConfigRejection {
  const rejection = rejectionOf(current, changes);
  if (rejection !== undefined) return rejection;
  const next = new ConfigDraft(current);
  for (const change of changes) next.apply(change, index);
  if (next.voters.size === 0) return 'CONFIG_EMPTY';
  return next.asJoint(current);
}

/**
 * The configuration after a joint one. It has the voters of the new half, without members that were only in the old
 * half.
 */
export function leaveJoint(joint: ClusterConfig): ClusterConfig {
  const learners = sorted([...joint.learners, ...joint.learnersNext]);
  const stays = new Set([...joint.voters, ...learners]);
  return {
    members: joint.members.filter((member) => stays.has(member.id)),
    voters: joint.voters,
    outgoing: [],
    learners,
    learnersNext: [],
  };
}

function rejectionOf(current: ClusterConfig, changes: readonly MemberChange[]): ConfigRejection | undefined {
  if (changes.length === 0 || isJoint(current)) return 'CONFIG_EMPTY';
  const named = changes.flatMap((change) => (change.type === 'addLearner' ? [] : [change.id]));
  const joining = changes.flatMap((change) => (change.type === 'addLearner' ? [change.node] : []));
  if (joining.length > 1) return 'CONFIG_TWO_JOIN';
  if (new Set(named).size !== named.length) return 'CONFIG_MEMBER_TWICE';
  if (named.some((id) => !isMember(current, id))) return 'CONFIG_MEMBER_UNKNOWN';
  const removed = new Set(changes.flatMap((change) => (change.type === 'remove' ? [change.id] : [])));
  const isThere = ({ id, node }: RaftMember) => joining.includes(node) && !removed.has(id);
  if (current.members.some(isThere)) return 'CONFIG_MEMBER_TWICE';
  if (changes.some((change) => !fitsRole(current, change))) return 'CONFIG_ROLE';
  return current.members.length + joining.length > LIMITS.groupMembersMax ? 'CONFIG_TOO_LARGE' : undefined;
}

function fitsRole(current: ClusterConfig, change: MemberChange): boolean {
  if (change.type === 'promote') return current.learners.includes(change.id);
  if (change.type === 'demote') return current.voters.includes(change.id);
  return true;
}

/** A configuration while changes are applied to it. */
class ConfigDraft {
  readonly voters: Set<MemberId>;
  private readonly learners: Set<MemberId>;
  private readonly learnersNext = new Set<MemberId>();
  private readonly members: Map<MemberId, RaftMember>;

  constructor(current: ClusterConfig) {
    this.voters = new Set(current.voters);
    this.learners = new Set(current.learners);
    this.members = new Map(current.members.map((member) => [member.id, member]));
  }

  apply(change: MemberChange, index: LogIndex): void {
    if (change.type === 'addLearner') {
      const id = index as number as MemberId; // no other member can ever get this id
      this.members.set(id, { id, node: change.node });
      this.learners.add(id);
      return;
    }
    if (change.type === 'demote') this.learnersNext.add(change.id);
    this.voters.delete(change.id);
    this.learners.delete(change.id);
    if (change.type === 'promote') this.voters.add(change.id);
  }

  asJoint(current: ClusterConfig): ClusterConfig {
    const outgoing = new Set(current.voters);
    const isNamed = (id: MemberId) => this.voters.has(id) || this.learners.has(id) || outgoing.has(id);
    return {
      members: [...this.members.values()].filter(({ id }) => isNamed(id)).sort((a, b) => a.id - b.id),
      voters: sorted(this.voters),
      outgoing: current.voters,
      learners: sorted(this.learners),
      learnersNext: sorted(this.learnersNext),
    };
  }
}

function sorted(ids: Iterable<MemberId>): MemberId[] {
  return [...ids].sort((a, b) => a - b);
}
