import { type Clock, type Logger, type ProcessHealth, processHealth, RpcError, type Timer } from '../../base/index.js';
import type { ClusterTime } from '../machine/cluster-time.js';
import type { KvMachine } from '../machine/kv-machine.js';
import type { KvCommand } from '../protocol/command.js';
import type { KvReply } from '../protocol/reply.js';

/** Dependencies of the leader's background tasks. */
export interface LeaderWorkDependencies {
  readonly machine: KvMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  execute(command: KvCommand): Promise<KvReply>;
}

/** Proposes the revocation of expired leases while this director is the leader. */
export class LeaseExpirer {
  private readonly deps: LeaderWorkDependencies;
  private readonly health: ProcessHealth;
  private time: ClusterTime | undefined;
  private timer: Timer | undefined;
  private delayMs = 0;
  /** When the timer is due. */
  private dueMs = 0;
  /** Until this time a lease may be granted that expires sooner than those that exist. */
  private expectingUntilMs = 0;
  /** Until this time no lease expires, because its holder may still be looking for this new leader. */
  private holdUntilMs = 0;
  /** When the latest grace period began; see {@link HOLD_MS}. */
  private graceSinceMs = Number.NEGATIVE_INFINITY;
  /** The cluster time of the last check. */
  private checkedMs = 0;
  /** Whether the overdue leases have had a grace period. With a second one, they might never expire in a slow cluster. */
  private hasGivenGrace = false;

  constructor(deps: LeaderWorkDependencies) {
    this.deps = deps;
    this.health = processHealth(deps.clock);
  }

  start(time: ClusterTime): void {
    this.stop();
    this.time = time;
    this.checkedMs = 0;
    this.hasGivenGrace = false;
    const { machine, clock } = this.deps;
    this.holdUntilMs = clock.nowMs();
    if (machine.leaseCount > 0) this.beginGrace();
    this.arm(time);
  }

  stop(): void {
    this.time = undefined;
    this.timer?.cancel();
  }

  /** Called before a lease command is proposed, because it may grant a lease that expires soon. */
  expectLease(): void {
    const { time } = this;
    if (time !== undefined) this.skipStall(time);
    this.expectingUntilMs = this.deps.clock.nowMs() + EXPECT_LEASE_MS;
    if (time !== undefined && this.delayMs > INTERVAL_MS_MAX) this.arm(time);
  }

  /** In cluster time. At a starved leader, renewals that were sent in time may still be waiting in its queues. */
  private get nextExpiryMs(): number {
    return this.deps.machine.nextLeaseExpiryMs + this.health.scale(TOLERATED_DELAY_MS) - TOLERATED_DELAY_MS;
  }

  private arm(time: ClusterTime): void {
    if (this.time !== time) return;
    this.timer?.cancel();
    const { clock } = this.deps;
    const nowMs = clock.nowMs();
    const leftMs = Math.max(this.nextExpiryMs - time.at(nowMs), this.holdUntilMs - nowMs);
    // A long timer would miss a pause that ends near its due time.
    const maxMs = nowMs < Math.max(this.expectingUntilMs, this.holdUntilMs) ? INTERVAL_MS_MAX : IDLE_INTERVAL_MS_MAX;
    this.delayMs = Math.min(maxMs, Math.max(INTERVAL_MS_MIN, leftMs));
    this.dueMs = nowMs + this.delayMs;
    this.timer = this.health.setTimer(this.delayMs, () => void this.endExpired(time));
  }

  private skipStall(time: ClusterTime): void {
    const pausedMs = this.health.pausedSince(this.dueMs);
    if (pausedMs <= TOLERATED_DELAY_MS) return;
    this.dueMs = this.health.nowMs();
    time.skip(pausedMs);
    this.deps.logger.warn(
      { stalledMs: Math.round(pausedMs) },
      'this leader was suspended; that time does not count against leases',
    );
  }

  private async endExpired(time: ClusterTime): Promise<void> {
    const { clock } = this.deps;
    const isLate = this.health.pausedSince(this.dueMs) > 0;
    // The grace period may have ended during a short stall, in which the last holders have returned.
    const hasMissedGraceEnd = isLate && this.dueMs - this.delayMs < this.graceUntilMs;
    this.skipStall(time);
    this.dueMs = Number.POSITIVE_INFINITY;
    // After a short stall, renewals that arrived in time may still be unread. So this check covers only the time until
    // the previous one, and the next one leaves time to propose them.
    const nowMs = isLate ? this.checkedMs : time.at(clock.nowMs());
    this.checkedMs = time.at(clock.nowMs());
    this.delayMs = 0; // This keeps `expectLease` from starting a second timer.
    this.extendGrace();
    if (clock.nowMs() >= this.holdUntilMs && !hasMissedGraceEnd) {
      if (this.nextExpiryMs > nowMs) this.hasGivenGrace = false;
      else await this.expire(time, nowMs);
    }
    if (isLate) this.holdUntilMs = Math.max(this.holdUntilMs, clock.nowMs() + INTERVAL_MS_MAX);
    this.arm(time);
  }

  /** A no-op goes first, because a proposed expiry cannot be withdrawn if commits turn out to be stalled. */
  private async expire(time: ClusterTime, nowMs: number): Promise<void> {
    if (!this.hasGivenGrace && !(await this.commitInTime(NO_OP, time))) return;
    // Renewals that were proposed before the no-op may have left nothing to expire.
    if (this.nextExpiryMs <= nowMs) await this.commitInTime({ type: 'expireLeases', nowMs: 0 }, time);
  }

  /**
   * Resolves to whether a command has committed without delay, and this director still leads. During a delay, such as a
   * disk stall, no lease could be renewed. That time is skipped, and holders get a grace period.
   */
  private async commitInTime(command: KvCommand, time: ClusterTime): Promise<boolean> {
    const { clock } = this.deps;
    const startMs = clock.nowMs();
    const hasCommitted = await this.commit(command);
    if (this.time !== time) return false;
    const tookMs = clock.nowMs() - startMs;
    if (hasCommitted && tookMs <= TOLERATED_DELAY_MS) return true;
    time.skip(tookMs);
    this.beginGrace();
    return false;
  }

  /** Resolves to whether the command has succeeded. */
  private async commit(command: KvCommand): Promise<boolean> {
    try {
      await this.deps.execute(command);
      return true;
    } catch (thrown) {
      this.deps.logger.debug({ error: RpcError.from(thrown).message }, 'expired leases could not be revoked yet');
      return false;
    }
  }

  private beginGrace(): void {
    this.hasGivenGrace = true;
    this.graceSinceMs = this.deps.clock.nowMs();
    this.extendGrace();
  }

  /** The holders' reconnects may starve the leader only after the grace period has begun. */
  private extendGrace(): void {
    this.holdUntilMs = Math.max(this.holdUntilMs, this.graceUntilMs);
  }

  private get graceUntilMs(): number {
    return this.graceSinceMs + this.health.scale(HOLD_MS);
  }
}

/** No lease command can serve as a no-op, because the store gives it the leader's current time. */
const NO_OP: KvCommand = { type: 'txn', compare: [], thenOps: [], elseOps: [] };
/**
 * Grace period in which a leader expires no lease, after its election or a write stall. Leases do not age while there
 * is no leader, but their holders reconnect with backoff, so the least recently renewed leases would otherwise expire
 * before their holders return.
 */
const HOLD_MS = 3_000;
/** A longer pause of this process, or a slower commit, does not count against leases. */
const TOLERATED_DELAY_MS = 1_000;
/** Without a stall, a lease ends at most this long, plus the time of two commits, after it has expired. */
const INTERVAL_MS_MAX = 100;
const INTERVAL_MS_MIN = 10;
/** Maximum interval between expiry checks while no lease command is proposed. */
const IDLE_INTERVAL_MS_MAX = 1_000;
/** This is longer than a proposal takes. */
const EXPECT_LEASE_MS = 15_000;
