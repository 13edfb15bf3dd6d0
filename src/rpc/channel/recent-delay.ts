import type { Clock } from '../../base/index.js';

/** The longest recent delay of an answer. It decays over time. */
export class RecentDelay {
  private readonly clock: Clock;
  private longest = { delayMs: 0, atMs: Number.NEGATIVE_INFINITY };

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get ms(): number {
    const { delayMs, atMs } = this.longest;
    return delayMs / 2 ** ((this.clock.nowMs() - atMs) / HALF_LIFE_MS);
  }

  add(delayMs: number): void {
    if (delayMs > this.ms) this.longest = { delayMs: Math.min(delayMs, DELAY_MS_MAX), atMs: this.clock.nowMs() };
  }
}

/** A later answer more likely follows an outage, and says little about the next one. */
const DELAY_MS_MAX = 10_000;
const HALF_LIFE_MS = 15_000;
/** After this time, even the longest delay has no effect anymore. */
export const DELAY_RETENTION_MS = 7 * HALF_LIFE_MS;
