import {
  brandClass,
  offAbort,
  onAbort,
  type ProcessHealth,
  processHealth,
  RpcError,
  type Timer,
} from '../../base/index.js';
import { isOwnedLease } from '../protocol/lease-id.js';
import { HeldKey, type LeaseHost } from './held-key.js';
import { type History, NEW_HISTORY } from './history.js';

/**
 * A lease that is kept alive until it is revoked. The keys attached to it are deleted when it ends.
 *
 * `lost` is aborted before the lease can expire in the cluster. The client measures from the moment it sent the last
 * successful renewal, allowing for clock drift. Time for which its machine was suspended counts. A process can be paused
 * directly after a check, so use a fencing token, not `lost`, to protect work that must not happen twice.
 */
export class MetadataLease implements AsyncDisposable {
  static {
    brandClass(MetadataLease, 'MetadataLease');
  }

  /** The id for `put`. It is never reused. */
  readonly id: number;
  readonly ttlMs: number;
  /**
   * Aborted with an `RpcError` `KV_LEASE_UNKNOWN` when the lease could not be kept alive, but not by {@link revoke}.
   */
  readonly lost: AbortSignal;
  /** Called when the lease is lost or its revocation has ended. @internal */
  onEnd: (() => void) | undefined = undefined;
  private readonly host: LeaseHost;
  private readonly history: History;
  private readonly clock: ProcessHealth['leaseClock'];
  private readonly loss = new AbortController();
  private safeUntilMs: number;
  private revoking: Promise<void> | undefined;
  private renewal: Timer;
  private expiry: Timer;
  private heldKey: HeldKey | undefined;

  /** @param sentAtMs the time of `ProcessHealth.leaseClock` just before the lease was requested @hidden */
  constructor(host: LeaseHost, id: number, ttlMs: number, sentAtMs: number) {
    this.host = host;
    this.history = host.histories.current;
    this.clock = processHealth(host.clock).leaseClock;
    this.id = id;
    this.ttlMs = ttlMs;
    this.lost = this.loss.signal;
    this.safeUntilMs = sentAtMs + ttlMs - marginMs(ttlMs);
    this.renewal = this.armRenewal(sentAtMs + ttlMs / RENEWALS_PER_TTL);
    this.expiry = this.armExpiry();
    onAbort(this.history.ended, this.onNewHistory);
  }

  /**
   * Whether the lease is guaranteed to exist now. Computed from the clock, so it is correct even if timers fire late.
   */
  get isHeld(): boolean {
    return this.remainingMs > 0;
  }

  /** How long the lease is guaranteed to exist without a renewal, in milliseconds; 0 when it is lost or revoked. */
  get remainingMs(): number {
    if (this.lost.aborted || this.revoking !== undefined || this.history.ended.aborted) return 0;
    return Math.max(0, this.safeUntilMs - this.clock.nowMs());
  }

  /**
   * Ends the lease and deletes its keys; if the cluster cannot be reached, the lease ends when it expires. Idempotent.
   *
   * @throws RpcError `NO_LEADER`, or any other write error
   */
  revoke(): Promise<void> {
    this.revoking ??= this.revokeOnce();
    return this.revoking;
  }

  /**
   * Makes the lease depend on its only key: `lost` is also aborted when that key is deleted or detached, and a renewal counts only if
   * the key is still there.
   *
   * @internal
   */
  holdKey(key: string, createRevision: number): void {
    if (!this.isHeld) return;
    this.heldKey = new HeldKey(this.host, { key, createRevision, lease: this.id }, () => this.lose('has lost its key'));
  }

  /** Revokes the lease on behalf of its holder, which is first notified through `lost`. @internal */
  surrender(): Promise<void> {
    if (this.revoking === undefined) this.lose('was revoked because the node is draining');
    return this.revoke();
  }

  /** Renews the lease once in the cluster. @internal */
  sendRenewal(timeoutMs: number): Promise<unknown> {
    const renewal = this.host.run({ type: 'keepAlive', lease: this.id, nowMs: 0 }, timeoutMs);
    return Promise.all([renewal, this.heldKey?.confirm(timeoutMs)]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.revoke();
  }

  /** A restored backup may contain the lease, whose keys would block others until it expires. */
  private readonly onNewHistory = (): void => {
    this.lose(`has ended, because ${NEW_HISTORY}`);
    this.revoke().catch(() => undefined);
  };

  private async revokeOnce(): Promise<void> {
    this.stop();
    try {
      // In another history, a sequential id may name someone else's lease.
      if (this.history.ended.aborted && !isOwnedLease(this.id)) return;
      await this.host.run({ type: 'revokeLease', lease: this.id }, REVOKE_TIMEOUT_MS);
    } catch (thrown) {
      if (RpcError.from(thrown).reason !== 'KV_LEASE_UNKNOWN') throw thrown;
    } finally {
      this.onEnd?.();
    }
  }

  private async renew(): Promise<void> {
    const { clock } = this;
    const sentAtMs = clock.nowMs();
    if (!this.isHeld) return;
    try {
      const timeoutMs = this.safeUntilMs - sentAtMs;
      await this.sendRenewal(timeoutMs);
      if (!this.isHeld) return;
      this.safeUntilMs = sentAtMs + this.ttlMs - marginMs(this.ttlMs);
      this.expiry.cancel();
      this.expiry = this.armExpiry();
      this.renewal = this.armRenewal(sentAtMs + this.ttlMs / RENEWALS_PER_TTL);
    } catch (thrown) {
      if (!this.isHeld) return;
      if (RpcError.from(thrown).reason === 'KV_LEASE_UNKNOWN') this.lose();
      else this.renewal = this.armRenewal(clock.nowMs() + this.ttlMs / RETRIES_PER_TTL);
    }
  }

  private armRenewal(atMs: number): Timer {
    return this.clock.setTimerAt(atMs, () => void this.renew());
  }

  private armExpiry(): Timer {
    return this.clock.setTimerAt(this.safeUntilMs, () => this.lose());
  }

  private lose(why = 'could not be kept alive'): void {
    this.stop();
    this.onEnd?.();
    this.loss.abort(RpcError.of('KV_LEASE_UNKNOWN', `lease ${this.id} ${why}`));
  }

  private stop(): void {
    this.renewal.cancel();
    this.expiry.cancel();
    this.heldKey?.stop();
    offAbort(this.history.ended, this.onNewHistory);
  }
}

/** Covers rounding and a cluster clock that runs faster than the client's. Normal clock drift is far smaller. */
function marginMs(ttlMs: number): number {
  return ttlMs * 0.05;
}

/** Renewing after a third of the TTL leaves the rest of it for retries. */
const RENEWALS_PER_TTL = 3;
const RETRIES_PER_TTL = 20;
const REVOKE_TIMEOUT_MS = 5_000;
