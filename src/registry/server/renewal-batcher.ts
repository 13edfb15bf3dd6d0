import { type Clock, RpcError, type Settle, type Timer } from '../../base/index.js';
import type { MetadataStore } from '../../metadata/index.js';

/**
 * Collects renewals of leases for {@link BATCH_MS} before it proposes them, because commands that are proposed
 * together share a log entry. `renewal-rounds.ts` makes them arrive together.
 *
 * When a new leader is known, renewals that are still unanswered are proposed again, because they may have been lost
 * with the old one. Renewing twice does no harm. Otherwise the worker would have to ask another director.
 */
export class RenewalBatcher {
  private readonly metadata: Pick<MetadataStore, 'execute' | 'group'>;
  private readonly clock: Clock;
  private readonly stopListening: () => void;
  private waiting: Renewal[] = [];
  private readonly proposed = new Set<Renewal>();
  private timer: Timer | undefined;

  constructor(metadata: Pick<MetadataStore, 'execute' | 'group'>, clock: Clock) {
    this.metadata = metadata;
    this.clock = clock;
    this.stopListening = metadata.group.onLeadership(({ leader }) => {
      if (leader !== undefined) this.proposeUnansweredAgain();
    });
  }

  /**
   * Restarts the time to live of a lease.
   *
   * @returns that time in milliseconds; `undefined` when the lease has ended
   * @throws RpcError as `MetadataStore.execute`
   */
  keepAlive(lease: number): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      const deadlineMs = this.clock.nowMs() + RENEWAL_TIMEOUT_MS;
      this.waiting.push({ lease, deadlineMs, resolve, reject, attempts: 0 });
      this.timer ??= this.clock.setTimer(BATCH_MS, () => this.proposeWaiting(), { unref: true });
    });
  }

  close(): void {
    this.stopListening();
    this.timer?.cancel();
    const error = RpcError.of('CLOSED', 'the director was closed');
    for (const { reject } of [...this.waiting.splice(0), ...this.proposed]) reject(error);
    this.proposed.clear();
  }

  private proposeWaiting(): void {
    this.timer = undefined;
    for (const renewal of this.waiting.splice(0)) {
      this.proposed.add(renewal);
      void this.propose(renewal);
    }
  }

  private proposeUnansweredAgain(): void {
    const nowMs = this.clock.nowMs();
    for (const renewal of this.proposed) if (renewal.deadlineMs > nowMs) void this.propose(renewal);
  }

  /** The first answer counts. An error only counts when no other attempt is in progress. */
  private async propose(renewal: Renewal): Promise<void> {
    const { lease, deadlineMs, resolve, reject } = renewal;
    const timeoutMs = deadlineMs - this.clock.nowMs();
    renewal.attempts += 1;
    try {
      const { answer } = await this.metadata.execute({ type: 'keepAlive', lease, nowMs: 0 }, { timeoutMs });
      this.proposed.delete(renewal);
      resolve(answer.type === 'lease' ? answer.ttlMs : undefined);
    } catch (thrown) {
      const error = RpcError.from(thrown);
      renewal.attempts -= 1;
      if (error.reason !== 'KV_LEASE_UNKNOWN' && renewal.attempts > 0) return;
      this.proposed.delete(renewal);
      if (error.reason === 'KV_LEASE_UNKNOWN') resolve(undefined);
      else reject(error);
    }
  }
}

interface Renewal extends Settle<number | undefined> {
  readonly lease: number;
  readonly deadlineMs: number;
  /** Number of attempts in flight. */
  attempts: number;
}

/** This is short compared with every lease. More would mean fewer log entries, but later answers for the workers. */
const BATCH_MS = 20;
/** A late renewal is still a renewal. An error would only make the worker send another one. */
const RENEWAL_TIMEOUT_MS = 10_000;
