import type { Clock } from '../../../src/base/index.js';

/** One direction of a slow link, with a router queue of unlimited length in front of it. */
export class Bottleneck {
  bytesPerMs: number;
  private readonly clock: Clock;
  private emptyMs = 0;

  constructor(clock: Clock, megabits: number) {
    this.clock = clock;
    this.bytesPerMs = megabits * 125;
  }

  /** How long a heartbeat would wait now. */
  get queueMs(): number {
    return Math.max(0, this.emptyMs - this.clock.nowMs());
  }

  /** Queues a packet, and returns when it will have left, in milliseconds from now. */
  pass(bytes = 0): number {
    const delayMs = this.queueMs + bytes / this.bytesPerMs;
    this.emptyMs = this.clock.nowMs() + delayMs;
    return delayMs;
  }

  /**
   * Starts a loss-based flow, like TCP Reno: it grows its window until the queue reaches `bufferMs`, and then backs
   * off. Returns the function that ends it.
   */
  startForeignFlow(rttMs: number, bufferMs: number): () => void {
    let [packets, inFlight, recoveredMs, isRunning] = [2, 0, 0, true];
    const send = (): void => {
      for (; isRunning && inFlight < packets; inFlight += 1) {
        this.clock.setTimer(this.pass(PACKET_BYTES) + rttMs, acknowledge);
      }
    };
    const acknowledge = (): void => {
      inFlight -= 1;
      packets += recoveredMs === 0 ? 1 : 1 / packets;
      if (this.queueMs > bufferMs && this.clock.nowMs() > recoveredMs) {
        packets = Math.max(2, 0.7 * packets);
        recoveredMs = this.clock.nowMs() + 2 * (rttMs + bufferMs);
      }
      send();
    };
    send();
    return () => {
      isRunning = false;
    };
  }
}

const PACKET_BYTES = 3_000;
