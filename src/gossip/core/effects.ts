import type { NodeId, SocketAddress } from '../../base/index.js';
import type { GossipMessage, MemberState, Tags } from './messages.js';

/** A member as this node sees it. */
export interface GossipMember {
  readonly id: NodeId;
  readonly address: SocketAddress;
  /** See `ClusterMember.otherAddress`. */
  readonly otherAddress: SocketAddress | undefined;
  readonly tags: Tags;
  readonly incarnation: number;
  readonly state: MemberState;
}

/** A datagram to encode with `encodeDatagram`, encrypt for `receiver` and send immediately. It may be lost. */
export interface OutgoingDatagram {
  readonly to: SocketAddress;
  readonly receiver: NodeId;
  readonly messages: readonly GossipMessage[];
  /** Size after encoding and encryption, at most `datagramBytesMax`. */
  readonly sizeBytes: number;
}

/**
 * Why the core requests an exchange: to join, periodically, to reconnect to a failed member, or because an unknown node
 * sent a ping.
 */
export type ExchangeCause = 'join' | 'periodic' | 'reconnect' | 'unknownNode';

/**
 * A push-pull exchange to start over a control lane. A failure need not be reported: the core retries automatically.
 */
export interface PushPullExchange {
  readonly to: SocketAddress;
  /** `undefined` for the cause `join`, when only the address is known. */
  readonly peer: NodeId | undefined;
  readonly cause: ExchangeCause;
}

/**
 * A probe to send over a control lane, because neither the member itself nor the helpers of an indirect probe answered.
 * The member's core answers it with `answerFallback`, and the answer goes to `finishFallback` here. A failure need not
 * be reported.
 */
export interface FallbackProbe {
  readonly to: SocketAddress;
  readonly peer: NodeId;
  readonly messages: readonly GossipMessage[];
  /** After this time an answer is useless, and the call can be cancelled. */
  readonly timeoutMs: number;
  /** Incarnation in the accusation (a `suspect` or `dead` message) in `messages`, or 0 when there is none. */
  readonly accusedIncarnation: number;
}

export type MemberEventType = 'joined' | 'left' | 'suspected' | 'failed' | 'recovered' | 'tagsUpdated';

/** A change of one member. After `suspected` comes one of `recovered`, `failed` and `left`. */
export interface MemberEvent {
  readonly type: MemberEventType;
  readonly member: GossipMember;
  readonly atMs: number;
}

export interface PartitionEvent {
  readonly type: 'partitionSuspected' | 'partitionHealed';
  /** The lost members. In `partitionHealed`, those that are still missing. */
  readonly missing: readonly NodeId[];
  /** Share of the missing members among all members, from 0 to 1. */
  readonly share: number;
  readonly atMs: number;
}

/**
 * Two nodes claim the same id or address. With the kind `id`, the node `id` is known at the address `known`, and a node
 * with the same id is at `other`. With the kind `address`, the address `known` belongs to `id`, but `otherId` sends
 * from there. The known member is kept. There is at most one such event per probe interval.
 */
export interface ConflictEvent {
  readonly type: 'conflict';
  readonly kind: 'id' | 'address';
  readonly id: NodeId;
  readonly otherId: NodeId;
  readonly known: SocketAddress;
  readonly other: SocketAddress;
  readonly atMs: number;
}

export type GossipEvent = MemberEvent | PartitionEvent | ConflictEvent;

/** The effects that the caller of `GossipCore` must carry out. The core does not touch the arrays again. */
export interface GossipEffects {
  readonly datagrams: readonly OutgoingDatagram[];
  readonly exchanges: readonly PushPullExchange[];
  readonly fallbacks: readonly FallbackProbe[];
  readonly events: readonly GossipEvent[];
  /**
   * True once after `leave`: the departure was sent often enough, or `leaveTimeoutMs` has elapsed. The node may stop.
   */
  readonly leaveDone: boolean;
}
