/** Seconds stand for hours and months. No option shortens a connection's limits of packets and streams. */
export const LIFETIMES = {
  connectionAgeMs: 1_000,
  /** Longer than a connection's age. */
  longCallMs: 2_500,
  /** A rotation also ends all session tickets. */
  ticketRotationMs: 4_000,
  /** The default. A rotation of the gossip key takes 4 leases. */
  leaseMs: 3_000,
  /** The first certificates expire during the run. They are renewed about 13 s earlier, which is how late a call may end. */
  certificateMs: 16_000,
  renewalMs: 3_000,
  reloadIntervalMs: 200,
  certificateCheckMs: 100,
} as const;
