import type { Clock, Timer } from '../../base/index.js';

/**
 * Shows a client that this node is alive while there is nothing else to send. All calls of a connection share the
 * heartbeats, and any other frame sent to the client counts as one.
 */
export class Heartbeats {
  /** Something was sent to the client since the last check. */
  hasSent = false;
  private readonly clock: Clock;
  private readonly send: () => void;
  /** The calls that need heartbeats, with the maximum interval of each. */
  private readonly intervalsMs = new Map<number, number>();
  private timer: Timer | undefined;

  constructor(clock: Clock, send: () => void) {
    this.clock = clock;
    this.send = send;
  }

  /** Sends something at least every `intervalMs` from now on, until `stopFor` is called. */
  startFor(callId: number, intervalMs: number): void {
    this.intervalsMs.set(callId, intervalMs);
    this.timer ??= this.arm();
  }

  stopFor(callId: number): void {
    if (!this.intervalsMs.delete(callId) || this.intervalsMs.size > 0) return;
    this.stop();
  }

  stop(): void {
    this.timer?.cancel();
    this.timer = undefined;
  }

  /** Checks twice per interval, so the client never waits longer than an interval, however other frames are timed. */
  private arm(): Timer {
    const intervalMs = Math.min(...this.intervalsMs.values());
    return this.clock.setTimer(intervalMs / 2, () => this.check(), { unref: true });
  }

  private check(): void {
    const isDue = !this.hasSent;
    if (isDue) this.send();
    // A heartbeat counts too, so an idle connection gets one at every second check.
    this.hasSent = isDue;
    this.timer = this.arm();
  }
}
