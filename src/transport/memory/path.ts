import { type Clock, formatAddress, type SocketAddress, type Timer } from '../../base/index.js';

export interface PathOptions {
  readonly clock: Clock;
  /** Calls a function in the next event-loop iteration. Used for packets without delay. */
  readonly defer: (run: () => void) => void;
  /** Returns the delay of the next packet. */
  readonly delayMs: (bytes?: number) => number;
  /** See `MemoryNetworkOptions.resendDelayMs`. */
  readonly resendDelayMs: (heldMs: number) => number;
}

/**
 * Carries the packets of one connection in one direction. It delivers them once their delay has passed, all due
 * packets in the same event-loop iteration. During a partition packets are held, which models retransmission.
 */
export class MemoryPath {
  private readonly options: PathOptions;
  private readonly waiting: ScheduledPacket[] = [];
  private timer: Timer | undefined;
  private scheduled = false;
  private heldSinceMs: number | undefined;
  /** Whether packets are waiting for their retransmission timeout. */
  private isResending = false;

  constructor(options: PathOptions) {
    this.options = options;
  }

  get isEmpty(): boolean {
    return this.waiting.length === 0;
  }

  /** A packet with a `streamId` may overtake those of other streams. All other packets keep their order. */
  send(deliver: () => void, bytes = 0, streamId?: number): void {
    const { clock, delayMs } = this.options;
    const arrivalMs = clock.nowMs() + delayMs(bytes);
    if (this.isResending) this.resendBy(arrivalMs);
    const previous = this.waiting.findLastIndex(
      (other) => other.atMs <= arrivalMs || !areIndependent(other.streamId, streamId),
    );
    const atMs = Math.max(arrivalMs, this.waiting[previous]?.atMs ?? 0);
    this.waiting.splice(previous + 1, 0, { atMs, streamId, deliver });
    if (previous < 0) this.cancelTimer();
    this.schedule();
  }

  hold(): void {
    this.heldSinceMs ??= this.options.clock.nowMs();
    this.cancelTimer();
  }

  release(): void {
    if (this.heldSinceMs === undefined) return;
    const nowMs = this.options.clock.nowMs();
    const delayMs = this.options.resendDelayMs(nowMs - this.heldSinceMs);
    this.heldSinceMs = undefined;
    this.isResending = !this.isEmpty && delayMs > 0;
    if (this.isResending) for (const packet of this.waiting) packet.atMs = Math.max(packet.atMs, nowMs + delayMs);
    this.schedule();
  }

  /** The acknowledgement of a new packet reveals the loss, so held packets are retransmitted before their timeout. */
  private resendBy(atMs: number): void {
    this.isResending = false;
    for (const packet of this.waiting) packet.atMs = Math.min(packet.atMs, atMs);
    this.cancelTimer();
  }

  private cancelTimer(): void {
    this.timer?.cancel();
    if (this.timer !== undefined) this.scheduled = false;
    this.timer = undefined;
  }

  private schedule(): void {
    const next = this.waiting[0];
    if (this.scheduled || this.heldSinceMs !== undefined || next === undefined) return;
    this.scheduled = true;
    const { clock, defer } = this.options;
    const leftMs = next.atMs - clock.nowMs();
    if (leftMs > 0) this.timer = clock.setTimer(leftMs, this.run);
    else defer(this.run);
  }

  private readonly run = (): void => {
    this.scheduled = false;
    this.timer = undefined;
    this.isResending = false;
    const nowMs = this.options.clock.nowMs();
    // Packets sent during a delivery arrive in the next event-loop iteration at the earliest.
    for (let left = this.waiting.length; left > 0 && this.heldSinceMs === undefined; left -= 1) {
      const next = this.waiting[0];
      if (next === undefined || next.atMs > nowMs) break;
      this.waiting.shift();
      next.deliver();
    }
    this.schedule();
  };
}

interface ScheduledPacket {
  atMs: number;
  readonly streamId: number | undefined;
  readonly deliver: () => void;
}

function areIndependent(a: number | undefined, b: number | undefined): boolean {
  return a !== undefined && b !== undefined && a !== b;
}

/** Returns the same key for all forms of an address; `localhost` means 127.0.0.1. */
export function addressKey(address: SocketAddress): string {
  return formatAddress(address.host === 'localhost' ? { host: '127.0.0.1', port: address.port } : address);
}
