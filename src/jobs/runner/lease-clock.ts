import type { ProcessHealth } from '../../base/index.js';
import { HOLD_MS } from '../protocol/messages.js';

/**
 * Measures how long ago the leader has renewed this worker's claims. Suppose that the worker is cut off while a handler
 * computes in steps of 400 ms. All timers fire late, so counting them would abort the attempt after its successor has started.
 *
 * Only a long pause of the event loop is not counted. No request can complete between such pauses, and the leader keeps
 * the claims of a blocked worker for as long as it is registered. A suspend of the machine counts.
 */
export class LeaseClock {
  private readonly health: ProcessHealth;
  private renewedMs: number;
  private tickedMs: number;
  /** When the next tick is due, on the clock that measures pauses. */
  private dueMs: number;
  private pauses: { readonly endMs: number; readonly durationMs: number }[] = [];

  constructor(health: ProcessHealth) {
    this.health = health;
    this.renewedMs = this.nowMs();
    this.tickedMs = this.renewedMs;
    this.dueMs = health.nowMs() + TICK_MS;
  }

  /** The time that {@link onReply} expects. */
  nowMs(): number {
    return this.health.leaseClock.nowMs();
  }

  /** Must be called every {@link TICK_MS}. That interval always counts, so a lease expires however long the pauses are. */
  tick(): void {
    const durationMs = this.health.pausedSince(this.dueMs);
    this.dueMs = this.health.nowMs() + TICK_MS;
    this.tickedMs = this.nowMs();
    if (durationMs > PAUSE_MS_MIN) this.pauses.push({ endMs: this.tickedMs, durationMs });
  }

  /** The leader counts from when it has sent the reply, which may have been delayed on its way. */
  onReply(requestSentMs: number): void {
    this.renewedMs = Math.min(this.nowMs(), requestSentMs + HOLD_MS);
    this.pauses = this.pauses.filter(({ endMs }) => endMs > this.renewedMs);
  }

  /** As of the last tick. */
  hasExpired(leaseMs: number): boolean {
    let silentMs = this.tickedMs - this.renewedMs;
    for (const { endMs, durationMs } of this.pauses) {
      if (durationMs > leaseMs / ITERATIONS_PER_LEASE_MIN) silentMs -= Math.min(durationMs, endMs - this.renewedMs);
    }
    return silentMs >= leaseMs;
  }
}

export const TICK_MS = 500;
/** From one request to the reply to the next, the event loop needs about this many iterations. */
const ITERATIONS_PER_LEASE_MIN = 6;
/** Shorter pauses count with every lease. */
const PAUSE_MS_MIN = 1_000;
