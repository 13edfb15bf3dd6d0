import { backoffMs, type Clock, type Random } from '../../base/index.js';
import { RecentDelay } from './recent-delay.js';

/** What a node has learned about the peer at one address: how slow it is, and when it may be dialed again. */
export class PeerPace {
  /** The end of the backoff. */
  retryAtMs = Number.NEGATIVE_INFINITY;
  /** Whether the latest handshake timed out although the peer was there. */
  isBehind = false;
  private readonly options: PaceOptions;
  private readonly delay: RecentDelay;
  private readonly nodeDelayMs: () => number;
  private failures = 0;

  /** @param nodeDelayMs returns the delay that the node currently sees from any peer */
  constructor(options: PaceOptions, nodeDelayMs: () => number) {
    this.options = options;
    this.delay = new RecentDelay(options.clock);
    this.nodeDelayMs = nodeDelayMs;
  }

  /**
   * For how long silence means nothing, because answers have recently taken half as long. It makes no difference whether
   * the peer was slow or this process.
   */
  get patienceMs(): number {
    return 2 * Math.max(this.delay.ms, this.nodeDelayMs());
  }

  /** The peer has completed a handshake or ended a silence after `delayMs`. */
  onAnswer(delayMs: number): void {
    this.failures = 0;
    this.isBehind = false;
    this.retryAtMs = Number.NEGATIVE_INFINITY;
    this.delay.add(delayMs);
  }

  /** A handshake has failed, because the peer is `slow`, or because nothing at its address answers or accepts it. */
  onFailure(peer: keyof typeof BACKOFFS): void {
    const { clock, random, backoffMsMax } = this.options;
    const { baseMs, maxMs } = BACKOFFS[peer];
    const extraMs = peer === 'slow' ? this.patienceMs : this.nodeDelayMs();
    const backoff = { baseMs: baseMs + extraMs, maxMs: Math.min(maxMs + extraMs, backoffMsMax) };
    this.retryAtMs = clock.nowMs() + backoffMs(backoff, this.failures, random.float());
    this.failures += 1;
    this.isBehind = peer === 'slow';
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
