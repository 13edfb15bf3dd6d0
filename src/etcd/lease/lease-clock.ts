import { type Clock, processHealth, RpcError } from '../../base/index.js';
import type { MetadataStore } from '../../metadata/index.js';

interface LeaseClockContext {
  readonly host: { readonly store: MetadataStore; readonly clock: Clock };
}

/**
 * Gives any director the current cluster time, by which leases expire. Only the leader has it: the replicated state has the time
 * of the last command about a lease, which may be long ago.
 */
export class LeaseClock {
  private readonly context: LeaseClockContext;
  /** Cluster time, and this director's clock at about the same moment. */
  private sample = { clusterMs: 0, ownMs: Number.NEGATIVE_INFINITY };
  private sampling: Promise<void> | undefined;

  constructor(context: LeaseClockContext) {
    this.context = context;
  }

  /** At a follower this takes at most one log entry per second. @throws RpcError as `MetadataStore.execute` */
  async nowMs(): Promise<number> {
    const leaderTimeMs = this.context.host.store.leases.nowMs;
    if (leaderTimeMs !== undefined) return leaderTimeMs;
    if (this.ownMs - this.sample.ownMs > SAMPLE_MS) {
      this.sampling ??= this.takeSample().finally(() => {
        this.sampling = undefined;
      });
      await this.sampling;
    }
    return this.sample.clusterMs + this.ownMs - this.sample.ownMs;
  }

  private get ownMs(): number {
    return processHealth(this.context.host.clock).leaseClock.nowMs();
  }

  private async takeSample(): Promise<void> {
    const { store } = this.context.host;
    try {
      // No lease has the id 0, so this command only brings the leader's time into the state.
      await store.execute({ type: 'keepAlive', lease: 0, nowMs: 0 });
    } catch (error) {
      if (RpcError.from(error).reason !== 'KV_LEASE_UNKNOWN') throw error;
    }
    const { ownMs } = this;
    await store.group.readBarrier('linearizable');
    this.sample = { clusterMs: store.machine.clockMs, ownMs };
  }
}

/** How long a sample is used. Cluster time stops while there is no leader, so this also bounds the error. */
const SAMPLE_MS = 1_000;
