import {
  type Clock,
  type ProcessHealth,
  processHealth,
  type SocketAddress,
  STALL_MS,
  type Timer,
} from '../../base/index.js';
import type { Connection, ConnectTarget } from '../../transport/index.js';
import type { PeerPace } from './peer-pace.js';

/** One attempt to connect, from its wait in the `Dialer` to the end of its handshake. */
export class Dial {
  readonly address: SocketAddress;
  /** Both are `Infinity` while the dial waits. */
  startedMs = Number.POSITIVE_INFINITY;
  overdueMs = Number.POSITIVE_INFINITY;
  isEnded = false;
  private readonly startHandshake: StartHandshake;
  private handshake: Connection | undefined;
  private pauseTimer: Timer | undefined;

  constructor(address: SocketAddress, startHandshake: StartHandshake) {
    this.address = address;
    this.startHandshake = startHandshake;
  }

  /** See `Connection.isAnswered`. */
  get isAnswered(): boolean {
    return this.handshake?.isAnswered === true;
  }

  /**
   * The first handshake with a slow peer fails at its timeout, so that callers get an error. The next one keeps its place in
   * the peer's queue for longer. Unlike a longer backoff, that does not delay the connection when the peer recovers.
   * A starved process cannot afford the second handshake, so it keeps the first.
   */
  start(clock: Clock, { patienceMs, isBehind }: PeerPace): void {
    this.startedMs = clock.nowMs();
    this.overdueMs = this.startedMs + patienceMs + OVERDUE_MS;
    const health = processHealth(clock);
    this.watchForPauses(health);
    const isWorthWaiting = (): boolean =>
      (isBehind || health.isStarved) && this.isAnswered && clock.nowMs() - this.startedMs < WAIT_MS_MAX;
    this.handshake = this.startHandshake({ patienceMs, isWorthWaiting });
  }

  /** Call when the peer's hello has arrived or the connection has closed. */
  stopWatchingForPauses(): void {
    this.pauseTimer?.cancel();
  }

  /** Whether a pause of this process has just ended. An answer may then be unread, because timers run before sockets are read. */
  hasJustResumed(health: ProcessHealth): boolean {
    const nowMs = health.nowMs();
    return nowMs - this.startedMs < WAIT_MS_MAX && health.pausedSince(nowMs - STALL_MS) > 0;
  }

  /** Until when other dials to the peer wait. An answered handshake is checked again then, because the peer may die. */
  blocksPeerUntilMs(nowMs: number): number {
    return this.isAnswered ? nowMs + OVERDUE_MS : this.overdueMs;
  }

  /** Only a pending timer reveals a pause, and a node that is still connecting may have no other. */
  private watchForPauses(health: ProcessHealth): void {
    // The dial of a simulated endpoint that has vanished never ends.
    if (health.nowMs() - this.startedMs >= WAIT_MS_MAX) return;
    this.pauseTimer = health.setTimer(OVERDUE_MS / 2, () => this.watchForPauses(health));
  }
}

export type StartHandshake = (pace: Pick<ConnectTarget, 'patienceMs' | 'isWorthWaiting'>) => Connection;

/** Longer than a round trip on any terrestrial path. */
const OVERDUE_MS = 500;
/** After this time, QUIC retransmits too rarely for a handshake to recover from a loss. */
const WAIT_MS_MAX = 16_000;
