import { backoffMs, type Clock, type Random } from '../../base/index.js';

/** What a node has learned about the peer at one address: how slow it is, and when it may be dialed again. */
export class PeerPace {
  /** The end of the backoff. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  private readonly options: PaceOptions;
  private failures = 0;
  private slowest = { delayMs: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(options: PaceOptions) {
    this.options = options;
  }

  /**
   * For how long silence means nothing, because the peer has recently answered almost that late. It makes no difference
   * whether the peer was slow or this process.
   */
  get patienceMs(): number {
    return 2 * this.recentDelayMs;
  }

  /** The peer has completed a handshake or ended a silence after `delayMs`. */
  onAnswer(delayMs: number): void {
    this.failures = 0;
    this.retryAtMs = Number.NEGATIVE_INFINITY;
    if (delayMs <= this.recentDelayMs) return;
    this.slowest = { delayMs: Math.min(delayMs, DELAY_MS_MAX), atMs: this.options.clock.nowMs() };
  }

  /** A handshake has failed, because the peer is `slow`, or because nothing at its address answers or accepts it. */
  onFailure(peer: keyof typeof BACKOFFS): void {
    const { clock, random, backoffMsMax } = this.options;
    const { baseMs, maxMs } = BACKOFFS[peer];
    const backoff = { baseMs, maxMs: Math.min(maxMs, backoffMsMax) };
    this.retryAtMs = clock.nowMs() + backoffMs(backoff, this.failures, random.float());
    this.failures += 1;
  }

  private get recentDelayMs(): number {
    const { delayMs, atMs } = this.slowest;
    return delayMs / 2 ** ((this.options.clock.nowMs() - atMs) / HALF_LIFE_MS);
  }
}

export interface PaceOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** Limits the backoff. */
  readonly backoffMsMax: number;
}

/**
 * No caller can skip these, so they are short compared with a lease. A channel without callers also waits for its own,
 * longer backoff.
 */
const BACKOFFS = {
  absent: { baseMs: 10, maxMs: 250 },
  slow: { baseMs: 250, maxMs: 1_000 },
} as const;
/** A later answer more likely follows an outage, and says little about the next one. */
const DELAY_MS_MAX = 2_500;
const HALF_LIFE_MS = 10_000;
/** After this time, what is known about a peer has no effect anymore. */
export const PACE_RETENTION_MS = 6 * HALF_LIFE_MS;
