import type { Implementation } from '../../../../src/rpc/index.js';
import { schedule } from '../../../../src/schedule/index.js';
import type { World } from '../../whole/world.js';

/** The runs of a schedule that all workers have, and whose occurrences must not run twice. */
export class Ticks {
  /** When it last ran. */
  ranMs = 0;
  private readonly world: World;
  /** When each occurrence ran, by the time for which it was scheduled. */
  private readonly occurrences = new Map<number, number>();

  constructor(world: World) {
    this.world = world;
  }

  forgetSince(sinceMs: number): void {
    for (const [occurrence, ranMs] of this.occurrences) if (ranMs >= sinceMs) this.occurrences.delete(occurrence);
  }

  schedule(): Implementation {
    return schedule('tick', { every: '2s', interrupted: 'skip' }, ({ scheduledAt }) => {
      const { world, occurrences } = this;
      if (occurrences.has(scheduledAt.getTime()))
        world.checks.fail(`the schedule has run twice for ${scheduledAt.toISOString()}`);
      occurrences.set(scheduledAt.getTime(), world.nowMs);
      this.ranMs = world.nowMs;
    });
  }
}
