import type { NodeId } from '../../base/index.js';
import type { InstallSnapshot, RaftMessage } from '../core/message.js';
import type { MemberId, Term } from '../log-entry.js';
import type { GroupId, ProposeOptions } from '../replicated-group.js';
import type { SnapshotStore } from '../snapshot-store.js';

/**
 * Carries messages between the groups of this node and those of other nodes. Its methods must not throw, and must not
 * call a group before they return.
 */
export interface RaftNetwork {
  /**
   * Sends a message, which may be lost. `traitsOf` gives its traffic class. `installSnapshot` needs {@link
   * sendSnapshot} instead.
   */
  send(to: NodeId, group: GroupId, from: MemberId, message: RaftMessage): void;
  /**
   * Transfers the data of a future entry on a separate stream, and resolves with whether the node has received it. An append
   * with the same `data` object then does not carry it again.
   */
  sendAhead?(to: NodeId, data: Uint8Array): Promise<boolean>;
  /** Sends a note, which may be lost. It arrives before the control messages that are sent after it. */
  explainHandover?(to: NodeId, note: HandoverNote): void;
  /**
   * Calls `run` once the event loop has handled its pending events, together with the callbacks of the other groups.
   * The messages that they send are batched. Long sequences of callbacks yield to the event loop.
   *
   * @param isUrgent for the metadata group, whose callback does not wait for those of other groups
   */
  defer(run: () => void, isUrgent?: boolean): void;
  /** Moving average of the number of deferred callbacks that are due together. Default 1. */
  readonly runsPerSlice?: number;
  /** Without it, no group ever quiesces. */
  readonly liveness?: NodeLivenessView | undefined;
  /**
   * Transfers the newest snapshot of `store` in the traffic class `bulk`. The receiver's group gets the message when
   * the snapshot is complete and verified in its own store. Resolves after that.
   *
   * @throws FlotillaError when `store` has no readable snapshot; RpcError when the transfer was abandoned
   */
  sendSnapshot(
    to: NodeId,
    group: GroupId,
    from: MemberId,
    message: InstallSnapshot,
    store: SnapshotStore,
  ): Promise<void>;
  /**
   * Sends a command to the leader on another node, which calls {@link GroupInbox.proposeHere}.
   *
   * @throws RpcError the error of the other node, or why it was not reached; `maybeExecuted` is false only when the
   * command was not executed
   */
  forward(to: NodeId, group: GroupId, command: Uint8Array, options: ProposeOptions): Promise<Uint8Array>;
}

/** Tells the next leader the reason for a leadership transfer. Used only for logging. */
export interface HandoverNote {
  readonly group: GroupId;
  /** The term in which the sender leads. */
  readonly term: Term;
  /** A clause that follows "because". Up to 255 bytes of it arrive. */
  readonly why: string;
}

/**
 * Tracks which nodes are alive by exchanging node heartbeats. Quiesced groups rely on it instead of Raft heartbeats.
 */
export interface NodeLivenessView {
  /** The current epoch of this node, which its node heartbeats carry. */
  readonly epoch: number;
  /** Call when a group of this node loses leadership. Its followers then look for another leader. */
  beginEpoch(): void;
  /** Whether a node heartbeat arrived from `node` within an election timeout, in `epoch` if that is given. */
  isAlive(node: NodeId, epoch?: number): boolean;
  /** When the last node heartbeat arrived from `node`, in clock milliseconds; `-Infinity` if none has. */
  lastHeartbeatMs(node: NodeId): number;
}

/** Receives what the network has for a group of this node. Implemented by `RaftGroup`. */
export interface GroupInbox {
  readonly id: GroupId;
  /** The network writes a snapshot to this store before it passes on the `installSnapshot`. */
  readonly snapshots: SnapshotStore;
  /** Whether the group needs the node heartbeats of other nodes. Default false. */
  readonly mayQuiesce?: boolean;
  /**
   * Handles a message of the member `from`. The certificate of `fromNode` was checked, but not that the member runs
   * there.
   */
  receive(fromNode: NodeId, from: MemberId, message: RaftMessage): void;
  /** The node is about to transfer leadership to this member. */
  handoverExplained?(fromNode: NodeId, note: HandoverNote): void;
  /** Messages to the node have certainly been lost, because a connection broke. */
  unreachable(node: NodeId): void;
  /**
   * The node was silent for an election timeout, started a new epoch, or is live again. Needed if `mayQuiesce`, like
   * the next method.
   */
  nodeChanged?(node: NodeId): void;
  /** Whether a member may run on the node, which then needs the node heartbeats of this one. */
  hasMemberOn?(node: NodeId): boolean;
  /**
   * Proposes a forwarded command. It is never forwarded again: two nodes that each take the other for the leader would
   * send it back and forth.
   *
   * @throws RpcError `NOT_LEADER`, and as `ReplicatedGroup.propose`
   */
  proposeHere(command: Uint8Array, options?: ProposeOptions): Promise<Uint8Array>;
}
