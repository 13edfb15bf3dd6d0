import { LIMITS } from '../../base/index.js';
import type { KvMachine } from '../machine/kv-machine.js';
import type { Lease } from '../machine/lease-table.js';

/**
 * When leases end, as one leader decides it, in cluster time. A lease lasts until the latest of three times:
 *
 * - its expiry in the log
 * - one TTL after its last renewal at this leader
 * - one TTL after this leadership began, because an earlier leader may have confirmed a renewal that never reached the
 *   log. No leader confirms more than {@link AHEAD_MS_MAX} beyond the log, so that is the limit here too. Without it,
 *   each election would keep the lease of a dead holder for another TTL, which may be a week.
 */
export class LeaseDeadlines {
  /** The leases that this leader has decided to end. It confirms no renewal of them, and revokes them until they are gone. */
  readonly ending = new Set<number>();
  private readonly machine: KvMachine;
  private readonly startMs: number;
  private readonly renewals = new Map<number, Renewals>();

  constructor(machine: KvMachine) {
    this.machine = machine;
    this.startMs = machine.clockMs;
  }

  hasEnded(lease: number): boolean {
    return this.ending.has(lease) || !this.machine.leaseTable.has(lease, false);
  }

  /** Whether a renewal at `nowMs` stays valid under the next leader, even if it never reaches the log. */
  survivesElection({ expiresAtMs, ttlMs }: Lease, nowMs: number): boolean {
    return nowMs + ttlMs <= expiresAtMs + AHEAD_MS_MAX;
  }

  /** The record of a lease's renewals, which the caller updates. */
  renewalsOf(lease: number): Renewals {
    if (this.renewals.size > 2 * this.machine.leaseCount) {
      for (const id of this.renewals.keys()) if (this.hasEnded(id)) this.renewals.delete(id);
    }
    return this.renewals.getOrInsert(lease, { waiting: 0, lastMs: 0, isLogging: false });
  }

  deadlineOf({ id, expiresAtMs, ttlMs }: Lease): number {
    const { waiting = 0, lastMs = 0 } = this.renewals.get(id) ?? {};
    if (waiting > 0) return Number.POSITIVE_INFINITY;
    return Math.max(expiresAtMs, lastMs + ttlMs, Math.min(this.startMs + ttlMs, expiresAtMs + AHEAD_MS_MAX));
  }

  /** Adds the leases that are due to {@link ending}, as many as one event-loop iteration can delete. */
  endDue(nowMs: number): void {
    let keys = 0;
    for (const lease of this.machine.leaseTable.expiredAt(nowMs)) {
      if (this.deadlineOf(lease) > nowMs) continue;
      keys += KEYS_PER_REVOCATION + this.machine.leaseKeyCount(lease.id);
      if (keys > LIMITS.kvDeletedKeysMax && this.ending.size > 0) return;
      this.ending.add(lease.id);
    }
  }
}

export interface Renewals {
  /** Number of renewals without an answer. The lease cannot end meanwhile, because its holder sends no further one. */
  waiting: number;
  /** When the last one was answered. */
  lastMs: number;
  /** Whether a renewal that was confirmed from memory is on its way through the log. */
  isLogging: boolean;
}

/** Far longer than a commit takes. A lease that is renewed less often has at least this much time to wait for the log. */
export const AHEAD_MS_MAX = 300_000;
/** The cost of a command, in deleted keys. */
const KEYS_PER_REVOCATION = 10;
