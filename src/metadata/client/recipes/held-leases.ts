import { type Clock, RpcError, waitAtMost } from '../../../base/index.js';
import type { MetadataLease } from '../lease.js';

/** The leases of the locks and elections that one client holds or waits for, so that draining can end them. */
export class HeldLeases {
  private readonly clock: Clock;
  private readonly leases = new Set<MetadataLease>();
  private isDraining = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** @throws RpcError `CLOSED` after {@link surrender}, so that a program that campaigns in a loop is not elected again */
  add(lease: MetadataLease): void {
    if (this.isDraining) throw RpcError.of('CLOSED', 'the node is draining', { maybeExecuted: false });
    this.leases.add(lease);
    lease.onEnd = () => this.leases.delete(lease);
  }

  /** Aborts the `lost` signals, then revokes the leases. Leases that cannot be revoked in time expire. Never rejects. */
  async surrender(): Promise<void> {
    this.isDraining = true;
    const revoked = Promise.allSettled([...this.leases].map((lease) => lease.surrender()));
    await waitAtMost(this.clock, REVOKE_ALL_TIMEOUT_MS, revoked);
  }
}

/** Longer than a Raft election, but short enough for a shutdown while no director is reachable. */
const REVOKE_ALL_TIMEOUT_MS = 3_000;
