import { type NodeId, TokenBucket } from '../../base/index.js';
import type { GossipOptions } from './options.js';

/**
 * Decides the time between rounds of gossip. Continuous gossip costs several times as much as an idle member. Where CPU time
 * is short, that delays acks, which causes suspicions and refutations, and so more gossip.
 *
 * The rounds that a single failure needs run at full speed. Further ones are stretched, by at most `awarenessMax`, while this
 * process is starved, its timers are late, or the same members refute suspicions again and again.
 */
export class RoundPace {
  /** The `starvationFactor` of this process. */
  starvation = 1;
  private readonly options: GossipOptions;
  private readonly quickRounds = new TokenBucket(QUICK_ROUNDS_PER_S, QUICK_ROUNDS);
  /** A moving average. */
  private lagMs = 0;
  /** The members that have refuted last. Packet loss hits members at random, but slowness hits the same ones. */
  private refuters: readonly NodeId[] = [];
  private refutations = { count: 0, atMs: 0 };

  constructor(options: GossipOptions) {
    this.options = options;
  }

  /** This process has met a deadline this late. */
  onDeadline(lateMs: number): void {
    this.lagMs += LAG_WEIGHT * (Math.min(lateMs, LAG_MS_MAX) - this.lagMs);
  }

  /** Another member was suspected or declared dead, but is alive. */
  onRefutation(member: NodeId, nowMs: number): void {
    const isRepeated = this.refuters.includes(member);
    this.refuters = [member, ...this.refuters.filter((other) => other !== member)].slice(0, REFUTERS_MAX);
    if (!isRepeated) {
      this.refutations = { count: this.recentRefutations(nowMs) / 2, atMs: nowMs };
      return;
    }
    const count = Math.min(this.recentRefutations(nowMs) + 1, this.options.awarenessMax);
    this.refutations = { count, atMs: nowMs };
  }

  /** Call it once per round. */
  nextIntervalMs(nowMs: number): number {
    const { gossipIntervalMs, awarenessMax } = this.options;
    if (this.quickRounds.take(nowMs)) return gossipIntervalMs;
    const factor = Math.max(this.starvation, this.lagMs / USUAL_LAG_MS, this.recentRefutations(nowMs));
    return gossipIntervalMs * Math.min(factor, awarenessMax);
  }

  private recentRefutations(nowMs: number): number {
    const { count, atMs } = this.refutations;
    return count / 2 ** (Math.max(0, nowMs - atMs) / REFUTATION_HALF_LIFE_MS);
  }
}

const QUICK_ROUNDS = 4;
const QUICK_ROUNDS_PER_S = 0.1;
/** Timers on an idle machine are 1 to 2 ms late. */
const USUAL_LAG_MS = 4;
/** The weight of a new sample, as in TCP's estimate of the round-trip time. */
const LAG_WEIGHT = 1 / 8;
/** A single pause must not look like starvation. */
const LAG_MS_MAX = 50;
/** All directors of a large cluster. */
const REFUTERS_MAX = 5;
const REFUTATION_HALF_LIFE_MS = 15_000;
