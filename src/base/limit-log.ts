import type { PeerIdentity } from './identity.js';
import type { Logger } from './logger.js';
import type { Clock } from './time/clock.js';

/** Warns that peers are rejected at a limit. Thousands of them may keep retrying, so each warning is rate-limited. */
export class LimitLog {
  private readonly clock: Pick<Clock, 'nowMs'>;
  private readonly logger: Logger;
  private readonly byMessage = new Map<string, { dueMs: number; count: number }>();

  constructor(clock: Pick<Clock, 'nowMs'>, logger: Logger) {
    this.clock = clock;
    this.logger = logger;
  }

  /**
   * Logs the latest peer, and the number of rejections since the previous line.
   *
   * @param message a constant text, because each one is remembered
   * @param cause what the peer was told, which names the limit
   */
  warn(message: string, peer: Pick<PeerIdentity, 'id' | 'role'> | undefined, cause: string): void {
    const nowMs = this.clock.nowMs();
    const entry = this.byMessage.get(message) ?? { dueMs: nowMs, count: 0 };
    entry.count += 1;
    if (nowMs < entry.dueMs) return;
    this.byMessage.set(message, { dueMs: nowMs + LOG_INTERVAL_MS, count: 0 });
    this.logger.warn({ peer: peer?.id, peerRole: peer?.role, cause, count: entry.count }, message);
  }
}

export const LOG_INTERVAL_MS = 10_000;
