import type { Clock } from '../../base/index.js';

/**
 * Wakes the idle watches of a director when there is something to send. A message costs much more than a change in it, so
 * each round is followed by a pause that grows with the number of watches, and the changes of that time share a message.
 * A change after a quiet period starts a round immediately.
 */
export class WatchRounds {
  private readonly clock: Clock;
  private readonly idle = new Set<() => void>();
  /** Whether a round or its pause is in progress. */
  private isRunning = false;
  private hasChanged = false;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Calls `wake` once, in the next round. */
  add(wake: () => void): void {
    this.idle.add(wake);
  }

  delete(wake: () => void): void {
    this.idle.delete(wake);
  }

  /** Reports a change that concerns all watches. */
  readonly notify = (): void => {
    this.hasChanged = this.isRunning;
    if (this.isRunning) return;
    this.isRunning = true;
    this.wakeFrom([...this.idle], 0);
  };

  private wakeFrom(round: readonly (() => void)[], start: number): void {
    const end = start + WATCHES_PER_ITERATION;
    for (const wake of round.slice(start, end)) if (this.idle.delete(wake)) wake();
    const pauseMs = pauseMsOf(round.length);
    if (end < round.length) this.clock.setTimer(0, () => this.wakeFrom(round, end));
    else if (pauseMs > 0) this.clock.setTimer(pauseMs, () => this.finish(), { unref: true });
    else this.finish();
  }

  private finish(): void {
    this.isRunning = false;
    if (this.hasChanged) this.notify();
  }
}

/** How long a change may take to reach this many watches: a pause, and as long again for the rounds around it. */
export function watchLagMs(watchCount: number): number {
  return 2 * pauseMsOf(watchCount);
}

function pauseMsOf(watchCount: number): number {
  return Math.min(PAUSE_MS_MAX, Math.floor(watchCount / MESSAGES_PER_MS));
}

/** A large round yields to the event loop, so that Raft messages and renewals do not wait for its end. */
const WATCHES_PER_ITERATION = 32;
const MESSAGES_PER_MS = 4;
const PAUSE_MS_MAX = 250;
