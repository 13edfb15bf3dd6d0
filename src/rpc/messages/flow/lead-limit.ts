import { type Clock, LIMITS, type Timer } from '../../../base/index.js';
import type { ConnectionMemory } from './connection-memory.js';
import { BACKLOG_BYTES } from './receive-windows.js';

/**
 * Limits how far the producers of a connection may be ahead of their readers, while their messages wait here for credit. A program
 * may finish sending before it reads, so a narrow window alone must not stop it. A few streams get a wide window, and many at
 * least a send buffer.
 */
export class LeadLimit {
  /** The window of the peer's hello. */
  wideBytes: number = LIMITS.streamWindowBytesMin;
  private readonly clock: Clock;
  private readonly memory: ConnectionMemory;
  private readonly onRaised: () => void;
  /** The lowest limit at which a producer waits for memory. */
  private reachedBytes = Number.POSITIVE_INFINITY;
  private timer: Timer | undefined;
  private isClosed = false;

  /** @param onRaised called when producers that were stopped may be able to continue */
  constructor(clock: Clock, memory: ConnectionMemory, onRaised: () => void) {
    this.clock = clock;
    this.memory = memory;
    this.onRaised = onRaised;
  }

  /** Whether a producer that is this far ahead has to wait. */
  stops(leadBytes: number): boolean {
    if (leadBytes >= this.wideBytes) return true;
    const { bytesMax } = this;
    if (leadBytes < bytesMax) return false;
    this.reachedBytes = Math.min(this.reachedBytes, bytesMax);
    this.poll();
    return true;
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
  }

  private get bytesMax(): number {
    const { holdableBytes } = this.memory;
    return holdableBytes <= 0 ? 0 : Math.max(LEAD_BYTES_MIN, holdableBytes * STREAM_SHARE);
  }

  /** Any connection of the node may free memory, and none reports that. */
  private poll(): void {
    if (!this.isClosed) this.timer ??= this.clock.setTimer(POLL_MS, this.check, { unref: true });
  }

  private readonly check = (): void => {
    this.timer = undefined;
    if (this.bytesMax <= this.reachedBytes && this.memory.hasHeldMessages) this.poll();
    else {
      this.reachedBytes = Number.POSITIVE_INFINITY;
      this.onRaised();
    }
  };
}

const LEAD_BYTES_MIN = LIMITS.streamBufferHighWaterBytes + BACKLOG_BYTES;
/** The part of the free memory that one stream may use. */
const STREAM_SHARE = 1 / 16;
const POLL_MS = 250;
