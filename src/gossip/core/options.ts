import type { PartitionPolicy } from './detection/partition-detector.js';

/**
 * Parameters of the membership protocol, all times in milliseconds. N is the number of members. The trade-offs are
 * described in `src/config/schema/gossip.ts`, from which the book's options page is generated.
 */
export interface GossipOptions {
  /** Interval at which this node probes one other member. */
  readonly probeIntervalMs: number;
  /** How long to wait for a direct ack before other members are asked to probe. */
  readonly probeTimeoutMs: number;
  /** Number of members that are asked to probe a member which does not answer (k in SWIM). */
  readonly indirectChecks: number;
  /** Whether a member is probed over a control lane before it is suspected. */
  readonly fallbackProbes: boolean;
  /** Whether members that were asked to probe report a missing ack (Lifeguard). */
  readonly nacks: boolean;
  /**
   * Maximum multiplier for probe timeouts and the probe interval while this node's local health is poor (Lifeguard).
   */
  readonly awarenessMax: number;
  /** A suspicion lasts at least `suspicionMult * max(1, log10(N)) * probeIntervalMs`. */
  readonly suspicionMult: number;
  /** Factor by which a suspicion lasts longer than that when no other member confirms it (Lifeguard). */
  readonly suspicionMaxTimeoutMult: number;
  /** Each node sends an update `retransmitMult * ceil(log10(N + 1))` times. */
  readonly retransmitMult: number;
  /** Time between two rounds of gossip while there are updates. */
  readonly gossipIntervalMs: number;
  /** Number of members that receive updates in each round. */
  readonly gossipNodes: number;
  /** How long a failed member still receives updates, so that it can refute. */
  readonly gossipToTheDeadMs: number;
  /** Interval of push-pull exchanges, which grows with `log2(N)` above 32 members. `Infinity` turns them off. */
  readonly pushPullIntervalMs: number;
  /** Interval at which the cluster as a whole tries to reach each failed member. */
  readonly reconnectIntervalMs: number;
  /** Time after which a member that failed or left is removed. */
  readonly forgetAfterMs: number;
  /** Time after which a node at another address may use the id of a failed member. */
  readonly reclaimAfterMs: number;
  /** Maximum time for which a leaving node announces its departure. */
  readonly leaveTimeoutMs: number;
  /** A tick that is late by more than this counts as a stall of this process. `Infinity` turns this off. */
  readonly stallToleranceMs: number;
  /** Maximum size of an encrypted datagram. */
  readonly datagramBytesMax: number;
  /** Fraction of the members that must be lost within the window before a partition is suspected, from 0 to 1. */
  readonly partitionShare: number;
  /** Minimum number of lost members for a partition. */
  readonly partitionMembersMin: number;
  /** The window for `partitionShare` and `partitionMembersMin`. */
  readonly partitionWindowMs: number;
  /** How long the policy `hold` may keep lost members from failing. */
  readonly partitionHoldMs: number;
  /** Decides whether lost members fail when a partition is suspected. */
  readonly partitionPolicy: PartitionPolicy;
  /** Phi at which the health score of a member is 0, and a failed probe counts as a sign of a partition. */
  readonly phiThreshold: number;
}
