import { type Clock, LIMITS, loopBudget } from '../../../base/index.js';
import { handshakeQueue } from '../../handshake-queue.js';

/**
 * Detects a standing queue in a UDP socket. Its buffer holds thousands of datagrams, which is many seconds of work for a
 * starved process, and heartbeats wait behind them all. Datagrams that belong to no connection, such as gossip and new
 * handshakes, then get one time slice per event-loop iteration. The rest is dropped, so the process can catch up.
 */
export class DatagramBacklog {
  private readonly clock: Clock;
  private readsInIteration = 0;
  /** Since when no iteration has emptied the socket. */
  private sinceMs: number | undefined;
  private isStanding = false;
  private sliceEndMs: number | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  onRead(): void {
    this.readsInIteration += 1;
  }

  /** Whether to handle a datagram that belongs to no connection. */
  admitsConnectionless(): boolean {
    if (!this.isStanding) return true;
    const nowMs = this.clock.nowMs();
    this.sliceEndMs ??= nowMs + loopBudget(this.clock, 'data').sliceMs('datagramBacklog');
    return nowMs < this.sliceEndMs;
  }

  /** Call it after each iteration with a read, and again after the next one if it returns true. */
  onIterationEnd(): boolean {
    const hasMore = this.readsInIteration >= SOCKET_BATCH;
    this.readsInIteration = 0;
    if (!hasMore && this.sinceMs === undefined) return false;
    const nowMs = this.clock.nowMs();
    this.sinceMs = hasMore ? (this.sinceMs ?? nowMs) : undefined;
    this.isStanding = nowMs - (this.sinceMs ?? nowMs) > LIMITS.handshakeGraceMs;
    this.sliceEndMs = undefined;
    handshakeQueue(this.clock).setBacklog(this, this.isStanding);
    return hasMore;
  }
}

/** Node.js reads at most this many datagrams from a socket per event-loop iteration. */
export const SOCKET_BATCH = 32;
