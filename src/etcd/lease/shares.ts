import { type Clock, Denque, Quota } from '../../base/index.js';
import type { MetadataStore } from '../../metadata/index.js';
import { GrpcError, STATUS } from '../grpc/status.js';

type Leases = Pick<MetadataStore['machine'], 'isBelowLeaseQuota' | 'leaseExpiryMs'>;

/**
 * Keeps one user from taking all leases of etcd clients. These leases have no owner in the store, which limits only their sum, so
 * each director counts those that it has granted since its start. A user may hold four times as many as remain.
 */
export class LeaseShares {
  private readonly leases: Leases;
  private readonly clock: Clock;
  private readonly granted = new Denque<GrantedLease>();
  private readonly held = new Quota(Number.POSITIVE_INFINITY);
  private readonly pending = new Quota(Number.POSITIVE_INFINITY);

  constructor(leases: Leases, clock: Clock) {
    this.leases = leases;
    this.clock = clock;
  }

  /** Runs `create`, which resolves to the ID of a new lease. @throws GrpcError if the user has its share already */
  async grant(user: string, create: () => Promise<number>): Promise<number> {
    this.forgetSomeEnded();
    const wanted = this.held.of(user) / HELD_PER_FREE + this.pending.of(user) * (1 + 1 / HELD_PER_FREE);
    if (!this.leases.isBelowLeaseQuota(undefined, wanted)) {
      throw SHARE_REACHED;
    }
    this.pending.take(user);
    try {
      const lease = await create();
      this.held.take(user);
      this.granted.push({ lease, user, appliedMs: this.clock.nowMs() + APPLY_MS });
      return lease;
    } finally {
      this.pending.give(user);
    }
  }

  /** Visits the leases round-robin, faster than they are granted. */
  private forgetSomeEnded(): void {
    const nowMs = this.clock.nowMs();
    for (let left = Math.min(VISITS_PER_GRANT, this.granted.length); left > 0; left -= 1) {
      const next = this.granted.shift() as GrantedLease;
      if (nowMs < next.appliedMs || this.leases.leaseExpiryMs(next.lease) !== undefined) this.granted.push(next);
      else this.held.give(next.user);
    }
  }
}

interface GrantedLease {
  readonly lease: number;
  readonly user: string;
  /** Until then, a follower may not know the lease yet. */
  readonly appliedMs: number;
}

/** etcd has no such error, and its "database space exceeded" would send an operator to the disk. */
const SHARE_REACHED = new GrpcError(
  STATUS.resourceExhausted,
  'flotilla: this user has reached its share of the leases; revoke some, or attach several keys to one lease',
);
const HELD_PER_FREE = 4;
const VISITS_PER_GRANT = 8;
const APPLY_MS = 1_000;
