import { type Clock, stallTolerantTimer, type Timer } from '../../base/index.js';
import type { Stream } from '../../transport/index.js';

/**
 * Detects when several streams of a connection stay paused in the transport, which happens only with a server that supports
 * neither credit nor PAUSE. Their unread bytes use up the connection's window, and would block the server from sending anything else.
 */
export class UnreadStreams {
  private readonly clock: Clock;
  private readonly countMax: number;
  private readonly onTooMany: () => void;
  /** The paused streams, and when each was paused. */
  private readonly sinceMs = new Map<Stream, number>();
  private timer: Timer | undefined;

  /** @param countMax the number of unread streams that use up half of the window */
  constructor(clock: Clock, countMax: number, onTooMany: () => void) {
    this.clock = clock;
    this.countMax = countMax;
    this.onTooMany = onTooMany;
  }

  /** Returns the methods with which to pause and resume a stream. */
  watch(stream: Stream): Pick<Stream, 'pause' | 'resume'> {
    return {
      pause: () => {
        stream.pause();
        this.sinceMs.set(stream, this.clock.nowMs());
        this.plan();
      },
      resume: () => {
        stream.resume();
        this.resumed(stream);
      },
    };
  }

  /** The stream is read again, or has ended. */
  resumed(stream: Stream): void {
    this.sinceMs.delete(stream);
  }

  private plan(): void {
    // After a stall, this process gets time to read before the streams count as unread.
    if (this.sinceMs.size >= this.countMax)
      this.timer ??= stallTolerantTimer(this.clock, UNREAD_MS, () => this.check());
  }

  private check(): void {
    this.timer = undefined;
    const untilMs = this.clock.nowMs() - UNREAD_MS;
    let count = 0;
    for (const sinceMs of this.sinceMs.values()) if (sinceMs <= untilMs) count += 1;
    if (count >= this.countMax) this.onTooMany();
    else this.plan();
  }
}

/** A reader that only pauses for a moment does not count. */
const UNREAD_MS = 100;
