import { type Clock, DeadlineTimer } from '../../base/index.js';

/**
 * Shows a client that this node is alive while there is nothing else to send. All calls of a connection share the
 * heartbeats, and any other frame sent to the client counts as one.
 */
export class Heartbeats {
  private readonly clock: Clock;
  private readonly send: () => void;
  /** The calls that need heartbeats, with the maximum interval of each. */
  private readonly intervalsMs = new Map<number, number>();
  private readonly timer: DeadlineTimer;
  private sentMs = 0;

  constructor(clock: Clock, send: () => void) {
    this.clock = clock;
    this.send = send;
    this.timer = new DeadlineTimer(clock, (nowMs) => this.check(nowMs));
  }

  /** Sends something at least every `intervalMs` from now on, until `stopFor` is called. */
  startFor(callId: number, intervalMs: number): void {
    if (this.intervalsMs.size === 0) this.sentMs = this.clock.nowMs();
    this.intervalsMs.set(callId, intervalMs);
    this.timer.fireBy(this.sentMs + intervalMs);
  }

  /** Something was sent to the client. */
  onSent(): void {
    if (this.intervalsMs.size > 0) this.sentMs = this.clock.nowMs();
  }

  stopFor(callId: number): void {
    if (!this.intervalsMs.delete(callId) || this.intervalsMs.size > 0) return;
    this.stop();
  }

  stop(): void {
    this.timer.stop();
  }

  private check(nowMs: number): void {
    const intervalMs = Math.min(...this.intervalsMs.values());
    const isDue = nowMs >= this.sentMs + intervalMs;
    if (isDue) this.sentMs = nowMs;
    this.timer.fireBy(this.sentMs + intervalMs, nowMs);
    if (isDue) this.send();
  }
}
