import type { Clock } from '../base/index.js';

/**
 * Tells whether the peer may have ended a connection at its idle timeout, which QUIC does without notice. That happens while this
 * process is paused or its machine is suspended.
 *
 * The time of the last packet cannot tell: packets that have waited in the socket get the time of their reading. So the expiry
 * is final once it has passed. It is on the wall clock, because the monotonic clock stops in a suspend. If the wall clock was
 * only set, that costs one handshake.
 */
export class IdleExpiry {
  private readonly clock: Clock;
  /** The expiry on both clocks. */
  private expiresMs = Number.NEGATIVE_INFINITY;
  private expiresWallMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get hasPassed(): boolean {
    return this.clock.wallMs() >= this.expiresWallMs;
  }

  /**
   * Call this when the connection opens, and then periodically.
   *
   * @param activeMs when packets were last exchanged
   * @param keptOpenUntilMs see `Connection.keepOpen`
   */
  renew(activeMs: number, idleTimeoutMs: number, keptOpenUntilMs: number): void {
    const expiresMs = Math.max(activeMs + USABLE_SHARE * idleTimeoutMs, keptOpenUntilMs);
    // Converting the same time again would add the duration of a suspend to it.
    if (expiresMs <= this.expiresMs || this.hasPassed) return;
    this.expiresMs = expiresMs;
    this.expiresWallMs = this.clock.wallMs() + expiresMs - this.clock.nowMs();
  }
}

/** The peer's timeout may have started a little earlier, and a request needs time to arrive. */
export const USABLE_SHARE = 0.9;
