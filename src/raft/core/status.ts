import type { LogIndex, MemberId, Term } from '../log-entry.js';
import type { SpaceLevel } from '../log-store.js';
import { leaseUntilMs } from './leadership/lease.js';
import type { ClusterConfig } from './membership/cluster-config.js';
import type { RaftNode, Role } from './node.js';
import type { ProgressState } from './replication/progress.js';

/** What the leader knows about another member. */
export interface PeerStatus {
  readonly id: MemberId;
  readonly state: ProgressState;
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly inFlight: number;
  /** The member has nearly the whole log, so that it may be promoted to a voter. */
  readonly isCaughtUp: boolean;
  /** When the last answer of the member arrived. */
  readonly activeMs: number;
  /** The free space on its disk; `undefined` until it has answered. */
  readonly spaceLevel: SpaceLevel | undefined;
}

/** The state of a member, for metrics, operators and tests. */
export interface RaftStatus {
  readonly id: MemberId;
  readonly role: Role;
  readonly term: Term;
  readonly vote: MemberId | undefined;
  readonly leader: MemberId | undefined;
  /** The member sends and expects no heartbeats, because there is nothing to do. */
  readonly isQuiesced: boolean;
  readonly commit: LogIndex;
  /** The last entry that was released to the state machine. */
  readonly applied: LogIndex;
  readonly durable: LogIndex;
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** The free space on this member's disk. */
  readonly spaceLevel: SpaceLevel;
  /** Payload bytes of the log in memory. */
  readonly logBytes: number;
  readonly configIndex: LogIndex;
  readonly config: ClusterConfig;
  /** The configuration before `config`, to which a new leader may return while `configIndex` is not committed. */
  readonly previousConfig: ClusterConfig;
  /** The end of the leader's lease; `-Infinity` when it has none. */
  readonly leaseUntilMs: number;
  /** The other members, as the leader sees them. Empty except on the leader. */
  readonly peers: readonly PeerStatus[];
}

export function statusOf(node: RaftNode): RaftStatus {
  const { log, leadership, configs } = node;
  return {
    id: node.id,
    role: node.role,
    term: node.term,
    vote: node.vote,
    leader: node.leader,
    isQuiesced: node.isQuiesced,
    commit: log.commit,
    applied: log.applied,
    durable: log.durable,
    firstIndex: log.firstIndex,
    lastIndex: log.lastIndex,
    spaceLevel: node.spaceLevel,
    logBytes: log.bytes,
    configIndex: configs.latest.index,
    config: configs.latest.config,
    previousConfig: configs.previous.config,
    leaseUntilMs: leadership === undefined ? Number.NEGATIVE_INFINITY : leaseUntilMs(node, leadership),
    peers: [...(leadership?.peers ?? [])].map(([id, peer]) => ({
      id,
      state: peer.state,
      match: peer.match,
      next: peer.next,
      inFlight: peer.inFlights.count,
      isCaughtUp: peer.isCaughtUp(node.nowMs),
      activeMs: peer.activeMs,
      spaceLevel: peer.spaceLevel,
    })),
  };
}
