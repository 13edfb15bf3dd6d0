import type { Clock, Logger, NodeId, NodeRole, Random, SocketAddress } from '../base/index.js';
import type { ChannelPool } from '../rpc/index.js';
import type { Endpoint } from '../transport/index.js';
import type { Alive, Tags } from './core/messages.js';
import type { GossipOptions } from './core/options.js';
import type { Keyring } from './core/sealing/keyring.js';

/** Options and dependencies of a {@link GossipNode}. */
export interface GossipNodeOptions {
  readonly id: NodeId;
  /** The role in this node's certificate. Others expect it when they connect. */
  readonly role: NodeRole;
  /** Where other members reach this node. It must be a specific address, not `0.0.0.0`. */
  readonly address: SocketAddress;
  /** Labels that all members see. Names that begin with `~` are reserved. */
  readonly tags?: Tags | undefined;
  /** The same for all members of a cluster. Messages from other clusters are rejected. */
  readonly clusterId: string;
  /** The keys of the cluster, with the same cluster id. They may be changed while the node runs. */
  readonly keyring: Keyring;
  readonly options: GossipOptions;
  /**
   * Largest difference between the clocks of two members, and largest age of a datagram, in milliseconds. With a larger
   * value, a node has to remember datagrams for longer to detect replays. With a smaller one, a member whose clock is
   * wrong cannot exchange datagrams.
   */
  readonly clockToleranceMs: number;
  /** The endpoint of the node. Gossip datagrams use its port from the construction on. */
  readonly endpoint: Pick<Endpoint, 'datagrams'>;
  /** Channels to other nodes, for push-pull exchanges and fallback probes. Its owner closes it. */
  readonly channels: ChannelPool;
  readonly clock: Clock;
  /** In production, `bytes` must come from the operating system. Otherwise nonces could repeat. */
  readonly random: Random;
  readonly logger: Logger;
  /** Whether the node has the deny list of the cluster yet. Until then it tells nobody the keys. Default: it has. */
  readonly knowsDenied?: (() => boolean) | undefined;
  /** Members known from an earlier run. They count as alive until probes fail, and cause no `joined` events. */
  readonly known?: readonly Alive[] | undefined;
}

export interface JoinOptions {
  /** How long to wait until another member is known, in milliseconds. Default 30,000. With 0, `join` does not wait. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface EventOptions {
  /** Number of events that may wait to be read. Default 4,096. With more, `next()` rejects with `EVENTS_MISSED`. */
  readonly queueMax?: number | undefined;
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined;
}
