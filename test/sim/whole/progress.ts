import type { World } from './world.js';

/** When clients last made progress. */
export class Progress {
  writes = 0;
  largeWrites = 0;
  reads = 0;
  lastWriteMs = 0;
  private readonly writesMs: number[] = [];
  private readonly triedMs = new Map<string, number>();
  private readonly world: World;

  constructor(world: World) {
    this.world = world;
  }

  /**
   * Since when a client has been trying to write without success; `Infinity` if it has started no write since its last
   * success.
   */
  tryingSinceMs(client: string): number {
    return this.triedMs.get(client) ?? Number.POSITIVE_INFINITY;
  }

  beginWrite(client: string): void {
    if (!this.triedMs.has(client)) this.triedMs.set(client, this.world.nowMs);
  }

  /** The longest time without a write that ended between two moments. */
  longestGapMs(fromMs: number, untilMs: number): number {
    const times = this.writesMs.filter((atMs) => atMs > fromMs - 2_000 && atMs < untilMs);
    return Math.max(...[...times, untilMs].map((atMs, index) => atMs - (times[index - 1] ?? atMs)));
  }

  done(client: string, isWrite: boolean): void {
    if (!isWrite) {
      this.reads += 1;
      return;
    }
    this.writes += 1;
    this.writesMs.push(this.world.nowMs);
    this.lastWriteMs = this.world.nowMs;
    this.triedMs.delete(client);
  }
}
