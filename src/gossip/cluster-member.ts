import { FlotillaError, NODE_ROLES, type NodeId, type NodeRole, type SocketAddress } from '../base/index.js';
import { checkTags } from './core/codec/fields.js';
import type { ConflictEvent, GossipMember, MemberEventType, PartitionEvent } from './core/effects.js';
import type { MemberState, Tags } from './core/messages.js';

/** A member of the cluster as this node sees it. */
export interface ClusterMember {
  readonly id: NodeId;
  /** Where other nodes reach it, both by datagrams and by connections. */
  readonly address: SocketAddress;
  /**
   * Another address at which a node with this id has announced itself. The member has moved there, or two nodes use one
   * id. It replaces `address` once that stops responding.
   */
  readonly otherAddress: SocketAddress | undefined;
  /** The role that the member announces; `undefined` when this version does not know it. */
  readonly role: NodeRole | undefined;
  readonly tags: Tags;
  /** Increases whenever the member refutes an accusation or changes its tags. Only the member itself raises it. */
  readonly incarnation: number;
  /** A `suspect` has not answered probes, but may still refute. Prefer other members. */
  readonly state: MemberState;
  /**
   * From 1, when the member answers this node's probes as fast as usual, to 0, when its `phi` reaches the option
   * `phiThreshold`.
   */
  readonly health: number;
  /**
   * How unusually late the member answers this node's probes: 1 for the slowest 10 %, 2 for the slowest 1 %, and so on.
   */
  readonly phi: number;
  /** The mean round-trip time of this node's recent probes, in milliseconds; `undefined` before the first one. */
  readonly roundTripMs: number | undefined;
  /**
   * Number of consecutive probes from this node that the member has not answered directly. It also grows for a live
   * member if datagrams between the two nodes are lost and only indirect probes succeed.
   */
  readonly missedProbes: number;
  readonly isSelf: boolean;
}

/** A change of one member. */
export interface ClusterMemberEvent {
  readonly type: MemberEventType;
  readonly member: ClusterMember;
  /** Wall-clock time. */
  readonly atMs: number;
}

export type MembershipEvent = ClusterMemberEvent | PartitionEvent | ConflictEvent;
export type MembershipEventType = MembershipEvent['type'];

/**
 * The tags that a node announces: those of the user, and its role.
 *
 * @throws FlotillaError `OPTION_INVALID` when a name is reserved, or the tags are too many or too long
 */
export function memberTags(tags: Tags, role: NodeRole): Tags {
  const reserved = Object.keys(tags).find((name) => name.startsWith(RESERVED));
  if (reserved !== undefined) {
    throw new FlotillaError('OPTION_INVALID', `tag ${JSON.stringify(reserved)}: names that begin with ~ are reserved`);
  }
  const all = { ...tags, [ROLE_TAG]: role };
  checkTags(all);
  return all;
}

export function roleOf(member: Pick<GossipMember, 'tags'>): NodeRole | undefined {
  const announced = member.tags[ROLE_TAG];
  return NODE_ROLES.find((role) => role === announced);
}

/** The tags of the user, without the reserved ones. */
export function userTags(tags: Tags): Tags {
  return Object.fromEntries(Object.entries(tags).filter(([name]) => !name.startsWith(RESERVED)));
}

/** Names that begin with this are reserved for the framework. */
const RESERVED = '~';
const ROLE_TAG = `${RESERVED}role`;
