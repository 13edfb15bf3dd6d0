import { type Majority, togetherSinceMs } from './majority.js';
import type { World } from './world.js';

/** Checks that each running, connected director receives what the leader replicates. */
export class Followers {
  private readonly world: World;
  /** What the leader had applied at earlier moments, the latest last. */
  private readonly applied: { readonly atMs: number; readonly index: number }[] = [];

  constructor(world: World) {
    this.world = world;
  }

  /** Call this periodically. Returns the violation, if any. */
  check(majority: Majority): string | undefined {
    const { world, applied } = this;
    const leader = world.leader;
    const index = leader?.metadata?.group.appliedIndex;
    if (leader === undefined || index === undefined) return undefined;
    applied.push({ atMs: world.nowMs, index });
    const latestMs = world.links.agoMs(BEHIND_MS);
    while ((applied[1]?.atMs ?? Number.POSITIVE_INFINITY) <= latestMs) applied.shift();
    const [earlier] = applied;
    if (earlier === undefined || earlier.atMs > latestMs) return undefined;
    for (const director of world.directors) {
      const sinceMs = togetherSinceMs(world, [director, leader, ...majority.directors]);
      if (Math.max(sinceMs, majority.sinceMs) > latestMs) continue;
      const own = director.metadata?.group.appliedIndex ?? 0;
      if (own >= earlier.index) continue;
      return `${director.id} is well and connected with ${leader.id}, but ${BEHIND_MS} ms behind it: at ${own} of ${index}`;
    }
    return undefined;
  }
}

/**
 * The time for a director that was down, partitioned or moved to find the leader and catch up. Silence is detected
 * after 2.5 s, and a connection needs a second attempt.
 */
const BEHIND_MS = 5_000;
