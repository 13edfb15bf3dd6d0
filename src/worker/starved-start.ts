import { type Clock, processHealth } from '../base/index.js';

/**
 * Decides whether a starting worker saves handshakes instead of time. If it is starved of CPU, many others are probably
 * starting beside it, and each would dial every director to register and to join gossip.
 *
 * The decision holds until the first registration, because waiting itself ends the starvation. A worker with a timeout
 * or a lease cannot afford to wait.
 */
export class StarvedStart {
  private readonly clock: Clock;
  private readonly mayWait: () => boolean;
  private wasStarved = false;
  private needsGossip = false;

  /** @param mayWait returns whether the worker is waiting for its first registration, without a timeout */
  constructor(clock: Clock, mayWait: () => boolean) {
    this.clock = clock;
    this.mayWait = mayWait;
  }

  readonly isPatient = (): boolean => {
    if (this.needsGossip || !this.mayWait()) return false;
    this.wasStarved ||= processHealth(this.clock).isStarved;
    return this.wasStarved;
  };

  /** An address in `join` may be that of a worker, through which only gossip finds the directors. */
  readonly onRejection = (): void => {
    this.needsGossip = true;
  };
}
