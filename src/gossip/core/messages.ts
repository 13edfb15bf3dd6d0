/**
 * The messages of the gossip protocol. Probes are those of SWIM (Das, Gupta and Motivala 2002, section 3.1) with the
 * nacks of Lifeguard (Dadgar, Phillips and Currey 2018, section IV-A). Membership updates are piggybacked on them
 * (section 4.1).
 *
 * Messages are immutable: a core keeps the updates that it received, without a copy.
 */
import type { NodeId, SocketAddress } from '../../base/index.js';

/** Short labels of a member, such as `{ role: 'worker', zone: 'a' }`; bounded by `GOSSIP_BOUNDS`. */
export type Tags = Readonly<Record<string, string>>;

/** Asks `target` for an ack. A node with another id answers with its own `alive` instead. */
export interface Ping {
  readonly type: 'ping';
  readonly seq: number;
  readonly target: NodeId;
  /** The sender's `MemberTable.checksum`. Missing in relayed pings. */
  readonly checksum?: number;
}

/** Answers a ping. A node that pinged on behalf of another forwards the ack to it. */
export interface Ack {
  readonly type: 'ack';
  readonly seq: number;
  /** Present if the ping had a `checksum` that equals the receiver's. */
  readonly isInSync?: true;
}

/** Asks the receiver to ping `target` and to forward the ack (`ping-req` of SWIM). */
export interface PingRequest {
  readonly type: 'pingRequest';
  readonly seq: number;
  readonly target: NodeId;
  readonly address: SocketAddress;
  /** Whether a nack is wanted when `target` does not answer in time. */
  readonly wantsNack: boolean;
}

/** Notifies the sender of a ping request that the target has not answered in time (Lifeguard). */
export interface Nack {
  readonly type: 'nack';
  readonly seq: number;
}

/**
 * A member's own announcement. Only the member itself may raise its incarnation, which refutes all accusations at lower
 * ones.
 */
export interface Alive {
  readonly type: 'alive';
  readonly id: NodeId;
  readonly incarnation: number;
  readonly address: SocketAddress;
  readonly tags: Tags;
}

/** Reports that the member did not answer a probe from the node `by`. */
export interface Suspect {
  readonly type: 'suspect';
  readonly id: NodeId;
  readonly incarnation: number;
  readonly by: NodeId;
}

/** Reports that the suspicion timed out on the node `by` without a refutation. */
export interface Dead {
  readonly type: 'dead';
  readonly id: NodeId;
  readonly incarnation: number;
  readonly by: NodeId;
}

/** Reports that the member has left the cluster. */
export interface Left {
  readonly type: 'left';
  readonly id: NodeId;
  readonly incarnation: number;
}

export type MemberUpdate = Alive | Suspect | Dead | Left;
export type Accusation = Suspect | Dead | Left;
export type GossipMessage = Ping | Ack | PingRequest | Nack | MemberUpdate;

/** A decoded datagram. */
export interface Datagram {
  readonly sender: NodeId;
  readonly messages: readonly GossipMessage[];
}

export type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

/** One member as a node knows it, in a push-pull exchange. */
export interface StateEntry {
  readonly state: MemberState;
  readonly lastAlive: Alive;
}

/** The first message of a push-pull exchange, from the node that starts it. */
export interface ExchangeRequest {
  readonly self: Alive;
  /** One number for each bucket of ids; see `MemberTable.digest`. */
  readonly digest: Uint32Array;
}

/** The second message: the other node's members in the buckets in which the digests differ. */
export interface ExchangeReply {
  readonly sender: NodeId;
  /** In ascending order. Empty when the digests are equal. */
  readonly buckets: readonly number[];
  readonly entries: readonly StateEntry[];
}

/** The third message: the members of the node that started the exchange, in the same buckets. */
export interface ExchangePush {
  readonly sender: NodeId;
  readonly entries: readonly StateEntry[];
}

export function sameTags(a: Tags, b: Tags): boolean {
  if (a === b) return true;
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}
