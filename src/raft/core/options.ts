/** Options of the protocol. Times are in milliseconds of the local monotonic clock. */
export interface RaftOptions {
  /**
   * A member without a message from a leader for this long starts an election, after a further random delay of up to
   * the same time. A shorter timeout restores writes sooner after a crash. One that is too short for the network or the
   * disk causes needless elections.
   */
  readonly electionTimeoutMs: number;
  /**
   * The time between two heartbeats, at most half of `electionTimeoutMs`. Shorter intervals cost messages. With longer
   * ones, followers learn later of commits when there are no further writes.
   */
  readonly heartbeatIntervalMs: number;
  /**
   * A group that is idle for this long is quiesced: it sends no heartbeats until there is work again. `Infinity` turns
   * this off. A shorter time makes idle groups cheaper; with a longer one, fewer `lease` reads need a round trip.
   */
  readonly quietAfterMs: number;
  /**
   * Maximum ratio between the clock rates of two members, at least 1. A leader's lease lasts for an election timeout
   * divided by this factor. When it is too small for the hardware, lease reads may be stale. A larger one shortens
   * leases.
   */
  readonly clockDriftMax: number;
  /**
   * A leader steps down when a write waits and its disk completes no flush for this long, and a follower does not start
   * an election then. With a larger value, a leader with a failing disk keeps its role longer.
   */
  readonly diskStallMs: number;
  /** Maximum payload bytes of one `appendRequest`. Only a message with a single entry may exceed it. */
  readonly appendBytesMax: number;
  /** Maximum number of unacknowledged entries in flight to one member. */
  readonly inFlightEntriesMax: number;
  /** Maximum unacknowledged payload bytes in flight to one member; at least `appendBytesMax`. */
  readonly inFlightBytesMax: number;
  /**
   * Maximum payload bytes of uncommitted entries. Proposals that would exceed it are rejected with
   * `PROPOSAL_TAIL_FULL`.
   */
  readonly uncommittedBytesMax: number;
  /** Maximum payload bytes released to the state machine and not yet applied. */
  readonly applyBytesMax: number;
  /** Maximum number of reads that may wait for a confirmation. Further ones are rejected with `READ_QUEUE_FULL`. */
  readonly readsPendingMax: number;
}
