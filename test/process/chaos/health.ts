import type { PatientClock } from './patient-clock.js';

/** Whether a fault affects any of these nodes, or a link between two of them. */
export type Touches = (nodes: readonly string[]) => boolean;

/** Records which nodes and links had faults, and when. */
export class Health {
  private readonly clock: PatientClock;
  private harms: { readonly touches: Touches; endMs: number }[] = [];

  constructor(clock: PatientClock) {
    this.clock = clock;
  }

  /** Records the start of a fault. Returns a callback to call when it ends. */
  begin(touches: Touches): () => void {
    const harm = { touches, endMs: Number.POSITIVE_INFINITY };
    this.harms.push(harm);
    return () => {
      harm.endMs = this.clock.nowMs;
    };
  }

  /** The time since which these nodes and the links between them have been free of faults. */
  wellSinceMs(nodes: readonly string[]): number {
    return this.harms.reduce((sinceMs, { touches, endMs }) => Math.max(sinceMs, touches(nodes) ? endMs : 0), 0);
  }

  /** Forgets faults that have ended. */
  clear(): void {
    this.harms = this.harms.filter(({ endMs }) => endMs === Number.POSITIVE_INFINITY);
  }
}
