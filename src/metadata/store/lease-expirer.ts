import { type Clock, type Logger, RpcError, type Timer } from '../../base/index.js';
import type { ClusterTime } from '../machine/cluster-time.js';
import type { KvMachine } from '../machine/kv-machine.js';
import type { KvCommand } from '../protocol/command.js';
import type { KvReply } from '../protocol/reply.js';

/** What the background work of a leader needs. */
export interface LeaderWorkDependencies {
  readonly machine: KvMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  execute(command: KvCommand): Promise<KvReply>;
}

/** Proposes the end of expired leases while this director leads. */
export class LeaseExpirer {
  private readonly deps: LeaderWorkDependencies;
  private time: ClusterTime | undefined;
  private timer: Timer | undefined;
  private delayMs = 0;
  /** When the timer is due. */
  private dueMs = 0;
  /** Until this time a lease may be granted that expires sooner than those that exist. */
  private attentiveUntilMs = 0;
  /** Until this time no lease is ended, because its holder may still look for this new leader. */
  private holdUntilMs = 0;

  constructor(deps: LeaderWorkDependencies) {
    this.deps = deps;
  }

  start(time: ClusterTime): void {
    this.stop();
    this.time = time;
    const { machine, clock } = this.deps;
    this.holdUntilMs = clock.nowMs() + (machine.leaseCount > 0 ? HOLD_MS : 0);
    this.arm(time);
  }

  stop(): void {
    this.time = undefined;
    this.timer?.cancel();
  }

  /** Called before a command about a lease is proposed, because it may grant a lease that expires soon. */
  expectLease(): void {
    const { time } = this;
    if (time !== undefined) this.leaveOutStall(time);
    this.attentiveUntilMs = this.deps.clock.nowMs() + ATTENTIVE_MS;
    if (time !== undefined && this.delayMs > PAUSE_MS_MAX) this.arm(time);
  }

  private arm(time: ClusterTime): void {
    if (this.time !== time) return;
    this.timer?.cancel();
    const { machine, clock } = this.deps;
    const nowMs = clock.nowMs();
    const leftMs = Math.max(machine.nextLeaseExpiryMs - time.at(nowMs), this.holdUntilMs - nowMs);
    const maxMs = nowMs < this.attentiveUntilMs ? PAUSE_MS_MAX : IDLE_PAUSE_MS_MAX;
    this.delayMs = Math.min(maxMs, Math.max(PAUSE_MS_MIN, leftMs));
    this.dueMs = nowMs + this.delayMs;
    this.timer = clock.setTimer(this.delayMs, () => void this.endExpired(time), { unref: true });
  }

  private leaveOutStall(time: ClusterTime): void {
    const nowMs = this.deps.clock.nowMs();
    const lateMs = nowMs - this.dueMs;
    if (lateMs <= STALL_MS) return;
    this.dueMs = nowMs;
    time.skip(lateMs);
    this.deps.logger.warn(
      { stalledMs: Math.round(lateMs) },
      'this leader was suspended; that time does not count against leases',
    );
  }

  private async endExpired(time: ClusterTime): Promise<void> {
    const { machine, clock, logger } = this.deps;
    this.leaveOutStall(time);
    this.dueMs = Number.POSITIVE_INFINITY;
    const nowMs = time.at(clock.nowMs());
    this.delayMs = 0; // This keeps `expectLease` from starting a second timer.
    if (machine.nextLeaseExpiryMs <= nowMs && clock.nowMs() >= this.holdUntilMs) {
      try {
        if (await this.isWriting(time)) await this.deps.execute({ type: 'expireLeases', nowMs });
      } catch (thrown) {
        logger.debug({ error: RpcError.from(thrown).message }, 'expired leases could not be revoked yet');
      }
    }
    this.arm(time);
  }

  /**
   * Whether the cluster executes commands without delay, which one without effect shows. If it does not, for example because
   * the disk of this leader hangs, nobody could renew a lease. That time does not count, and holders get some to come back.
   */
  private async isWriting(time: ClusterTime): Promise<boolean> {
    const { clock, execute } = this.deps;
    const startMs = clock.nowMs();
    await execute({ type: 'expireLeases', nowMs: 0 });
    const tookMs = clock.nowMs() - startMs;
    if (tookMs <= STALL_MS) return true;
    time.skip(tookMs);
    this.holdUntilMs = clock.nowMs() + HOLD_MS;
    return false;
  }
}

/**
 * How long a leader ends no lease after it has come into office, or could not write for a while. While there was no leader, leases got no older, but their holders look for directors at
 * growing intervals. So those that were renewed longest ago would end before their holders are back.
 */
const HOLD_MS = 3_000;
/** When a timer is later than this, the whole process was suspended. */
const STALL_MS = 1_000;
/** A lease ends at most this long, plus the time of the proposal, after it has expired. */
const PAUSE_MS_MAX = 100;
const PAUSE_MS_MIN = 10;
/** Longest pause between two looks at the leases while no command about leases is proposed. */
const IDLE_PAUSE_MS_MAX = 1_000;
/** This is longer than a proposal takes. */
const ATTENTIVE_MS = 15_000;
