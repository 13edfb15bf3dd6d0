import type { Clock, Timer } from '../../base/index.js';

/**
 * Paces the parts of large messages, across all peers of a director. When nothing else is queued, they are sent as fast
 * as the peers accept them. While other groups send small messages, one part is sent per millisecond, so that the
 * directors can serve those groups between parts.
 *
 * The event-loop budget cannot do this. Taking a part from a queue costs microseconds, so hundreds would fit in one
 * slice. The expensive work comes later, in the transport and on the receiver.
 */
export class PartPacer {
  private readonly clock: Clock;
  private lastOtherMessageMs = Number.NEGATIVE_INFINITY;
  /** When the next part may be sent while others are active. */
  private nextPartMs = 0;
  /** The parts that wait to be sent. */
  private waiting = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Parts were added to a queue (more than 0), or have left it (less than 0). */
  count(parts: number): void {
    this.waiting += parts;
  }

  /** Small messages are being sent. If parts are waiting, these messages belong to other groups. */
  onSmallMessages(): void {
    if (this.waiting > 0) this.lastOtherMessageMs = this.clock.nowMs();
  }

  /** Returns 0 and counts the next part as sent, or returns how long it has to wait, in milliseconds. */
  take(): number {
    const nowMs = this.clock.nowMs();
    if (nowMs - this.lastOtherMessageMs > ACTIVE_MS) return 0;
    if (nowMs < this.nextPartMs) return this.nextPartMs - nowMs;
    this.nextPartMs = nowMs + PART_INTERVAL_MS;
    return 0;
  }

  /** Calls `wake` after this many milliseconds. */
  wait(delayMs: number, wake: () => void): Timer {
    return this.clock.setTimer(delayMs, wake, { unref: true });
  }
}

/** Maximum size of a part of a large batch. */
export const PART_BYTES_MAX = 32 * 1024;
const PART_INTERVAL_MS = 1;
/** Other groups count as active while their last message is at most this old. */
const ACTIVE_MS = 100;
