import { type Clock, type Logger, messageOf, type ProcessHealth, processHealth, type Timer } from '../../base/index.js';
import type { ClusterTime } from '../machine/cluster-time.js';
import type { KvMachine } from '../machine/kv-machine.js';
import type { KvCommand } from '../protocol/command.js';
import type { KvReply } from '../protocol/reply.js';
import type { LeaseDeadlines } from './lease-deadlines.js';

/** Dependencies of the leader's background tasks. */
export interface LeaderWorkDependencies {
  readonly machine: KvMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  execute(command: KvCommand): Promise<KvReply>;
}

export interface LeaseExpirerDependencies extends Omit<LeaderWorkDependencies, 'execute'> {
  readonly time: ClusterTime;
  readonly deadlines: LeaseDeadlines;
  /** Resolves when the lease is gone. */
  revoke(lease: number): Promise<unknown>;
  /** Writes a cluster time to the log. */
  logTime(nowMs: number): Promise<unknown>;
}

/** Revokes the leases that are due, from the start of a leadership until {@link stop}. */
export class LeaseExpirer {
  private readonly deps: LeaseExpirerDependencies;
  private readonly health: ProcessHealth;
  private timer: Timer | undefined;
  private delayMs = 0;
  /** When the timer is due. */
  private dueMs = 0;
  /** Until this time a lease may be granted that expires sooner than those that exist. */
  private expectingUntilMs = 0;
  /** Until this time no lease expires, because its holder may still be looking for this new leader. */
  private holdUntilMs: number;
  /** When the grace period began; see {@link HOLD_MS}. */
  private readonly graceSinceMs: number;
  /** The cluster time of the last check. */
  private checkedMs = 0;
  /** The cluster time that was last passed to `logTime`. */
  private loggedMs = 0;
  private isRevoking = false;
  private isStopped = false;

  constructor(deps: LeaseExpirerDependencies) {
    const { machine, clock } = deps;
    this.deps = deps;
    this.health = processHealth(clock);
    this.graceSinceMs = machine.leaseCount > 0 ? clock.nowMs() : Number.NEGATIVE_INFINITY;
    this.holdUntilMs = this.graceUntilMs;
    this.arm();
  }

  stop(): void {
    this.isStopped = true;
    this.timer?.cancel();
  }

  /** Called before a lease command gets its time, because it may grant a lease that expires soon. */
  expectLease(): void {
    this.skipStall();
    this.expectingUntilMs = this.deps.clock.nowMs() + EXPECT_LEASE_MS;
    if (this.delayMs > INTERVAL_MS_MAX) this.arm();
  }

  /** At a starved leader, renewals that were sent in time may still be waiting in its queues. */
  private get toleranceMs(): number {
    return this.health.scale(TOLERATED_DELAY_MS) - TOLERATED_DELAY_MS;
  }

  private arm(): void {
    if (this.isStopped) return;
    this.timer?.cancel();
    const { machine, clock, time } = this.deps;
    const nowMs = clock.nowMs();
    const leftMs = Math.max(machine.nextLeaseExpiryMs + this.toleranceMs - time.at(nowMs), this.holdUntilMs - nowMs);
    // A long timer would miss a pause that ends near its due time.
    const maxMs = nowMs < Math.max(this.expectingUntilMs, this.holdUntilMs) ? INTERVAL_MS_MAX : IDLE_INTERVAL_MS_MAX;
    // A lease that has expired only in the log may become due at any time.
    this.delayMs = leftMs <= 0 ? INTERVAL_MS_MAX : Math.min(maxMs, Math.max(INTERVAL_MS_MIN, leftMs));
    this.dueMs = nowMs + this.delayMs;
    this.timer = this.health.setTimer(this.delayMs, () => this.endExpired());
  }

  private skipStall(): void {
    const pausedMs = this.health.pausedSince(this.dueMs);
    if (pausedMs <= TOLERATED_DELAY_MS) return;
    this.dueMs = this.health.nowMs();
    this.deps.time.skip(pausedMs);
    this.deps.logger.warn(
      { stalledMs: Math.round(pausedMs) },
      'this leader was suspended; that time does not count against leases',
    );
  }

  private endExpired(): void {
    const { clock, time } = this.deps;
    const isLate = this.health.pausedSince(this.dueMs) > 0;
    // The grace period may have ended during a short stall, in which the last holders have returned.
    const hasMissedGraceEnd = isLate && this.dueMs - this.delayMs < this.graceUntilMs;
    this.skipStall();
    // After a short stall, renewals that arrived in time may still be unread. So this check covers only the time until
    // the previous one, and the next one leaves time to propose them.
    const nowMs = isLate ? this.checkedMs : time.at(clock.nowMs());
    this.checkedMs = time.at(clock.nowMs());
    // The holders' reconnects may starve the leader only after the grace period has begun.
    this.holdUntilMs = Math.max(this.holdUntilMs, this.graceUntilMs);
    const isHeld = clock.nowMs() < this.holdUntilMs || hasMissedGraceEnd;
    if (isLate) this.holdUntilMs = Math.max(this.holdUntilMs, clock.nowMs() + INTERVAL_MS_MAX);
    this.arm();
    if (!isHeld && !this.isRevoking) void this.revokeDue(nowMs - this.toleranceMs);
    this.logTimeIfStale(nowMs);
  }

  /** The next leader continues from the time in the log, so without lease commands no lease would age across elections. */
  private logTimeIfStale(nowMs: number): void {
    const { machine, logTime } = this.deps;
    if (machine.leaseCount === 0 || nowMs - Math.max(machine.clockMs, this.loggedMs) < UNLOGGED_MS_MAX) return;
    this.loggedMs = nowMs;
    logTime(nowMs).catch(() => undefined);
  }

  private async revokeDue(nowMs: number): Promise<void> {
    const { deadlines, revoke, logger } = this.deps;
    const { ending } = deadlines;
    this.isRevoking = true;
    // What is left in `ending` after a round has failed, and waits for the next check.
    do {
      if (ending.size === 0) deadlines.endDue(nowMs);
      if (ending.size === 0) break;
      const revocations = [...ending].map((lease) => revoke(lease).then(() => ending.delete(lease)));
      const failure = (await Promise.allSettled(revocations)).find((result) => result.status === 'rejected');
      if (failure) logger.debug({ error: messageOf(failure.reason) }, 'expired leases could not be revoked yet');
    } while (ending.size === 0 && !this.isStopped);
    this.isRevoking = false;
  }

  private get graceUntilMs(): number {
    return this.graceSinceMs + this.health.scale(HOLD_MS);
  }
}

/**
 * Grace period in which a leader expires no lease, after its election. Holders reconnect with backoff, so short leases
 * would otherwise expire before their holders return.
 */
const HOLD_MS = 3_000;
/** A longer pause of this process does not count against leases. */
const TOLERATED_DELAY_MS = 1_000;
/** Without a stall, a lease ends at most this long, plus the time of a commit, after it has expired. */
const INTERVAL_MS_MAX = 100;
const INTERVAL_MS_MIN = 10;
/** Maximum interval between expiry checks while no lease command is proposed. */
const IDLE_INTERVAL_MS_MAX = 1_000;
/** While there are leases, the time in the log is at most this old. */
const UNLOGGED_MS_MAX = 60_000;
/** This is longer than a proposal takes. */
const EXPECT_LEASE_MS = 15_000;
