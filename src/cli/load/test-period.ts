import { setMaxListeners } from 'node:events';
import { HICCUP_MS, type LoadClock } from './run-load.js';
import type { Timeline } from './timeline.js';

/** The stage that a test has reached, for the parts that measure within a call of the load generator. */
export class TestPeriod {
  /** False during the warm-up. */
  isMeasuring: boolean;
  /** Whether an endless stream has been stopped. The calls that read such feeds have no latency. */
  hasStoppedFeeds = false;
  /** A call that is stopped after more than this has hung. A limit that followed the latencies would favour a slower service. */
  hangMs = Number.POSITIVE_INFINITY;
  /** Aborted by Ctrl-C. */
  readonly interrupted: AbortSignal;
  /** Only if a report needs it. */
  readonly timeline: Timeline | undefined;
  readonly clock: LoadClock;
  private readonly ending = new AbortController();
  private originMs = 0;

  constructor(clock: LoadClock, interrupted: AbortSignal, hasWarmup: boolean, timeline?: Timeline) {
    this.clock = clock;
    this.interrupted = interrupted;
    this.isMeasuring = !hasWarmup;
    this.timeline = timeline;
    // Every iteration of a script may listen to it.
    setMaxListeners(0, this.ending.signal);
  }

  /** Aborted when the load has ended, although calls may still be in flight. */
  get ended(): AbortSignal {
    return this.ending.signal;
  }

  start(): void {
    this.originMs = this.clock.nowMs();
  }

  end(): void {
    if (!this.interrupted.aborted) this.hangMs = Math.max(HICCUP_MS, this.nowMs() / 2);
    this.ending.abort();
  }

  /** The time since {@link start}. */
  nowMs(): number {
    return this.clock.nowMs() - this.originMs;
  }
}
