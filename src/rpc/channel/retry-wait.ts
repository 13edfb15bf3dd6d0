import { type AbortSource, type Clock, LIMITS, offAbort, onAbort, type Timer } from '../../base/index.js';

/** The client, channel or handler that makes a call, as far as it decides how long unread inputs stay open. */
export interface CallerLifetime {
  readonly clock: Clock;
  /** Aborted when the caller can make no more calls. */
  readonly ended: AbortSource | undefined;
}

/** The time for which the unread input of a failed call stays open, so that the program can pass it to another call. */
export class RetryWait {
  private readonly callerEnded: AbortSource | undefined;
  private readonly timer: Timer;
  private readonly onExpired: () => void;

  /** @param failingForMs the time since the first call with this input failed */
  constructor(caller: CallerLifetime, failingForMs: number, onExpired: () => void) {
    this.callerEnded = caller.ended;
    this.onExpired = onExpired;
    // A backoff grows with the outage. Even if it triples, its next pause is only about twice the sum of the earlier ones.
    const waitMs = Math.min(LIMITS.unreadInputGraceMs + 2 * failingForMs, LIMITS.unreadInputGraceMsMax);
    this.timer = caller.clock.setTimer(waitMs, this.expire, { unref: true });
    onAbort(this.callerEnded, this.expire);
    if (waits.size === 0) process.on('beforeExit', expireAll);
    waits.add(this);
  }

  /**
   * Call it for each new input, so that a program that never retries does not run out of file descriptors. Since only a new
   * input displaces an old one, any number of calls that fail together can be retried.
   */
  static expireOldestAtLimit(): void {
    if (waits.size < LIMITS.unreadInputsMax) return;
    const [oldest] = waits;
    oldest?.expire();
  }

  /** Idempotent. */
  cancel(): void {
    this.timer.cancel();
    offAbort(this.callerEnded, this.expire);
    waits.delete(this);
    if (waits.size === 0) process.off('beforeExit', expireAll);
  }

  readonly expire = (): void => {
    this.cancel();
    this.onExpired();
  };
}

/** No retry can come once the event loop is empty, but a producer may still be waiting for its stream to close. */
function expireAll(): void {
  for (const wait of [...waits]) wait.expire();
}

/** Oldest first. All clients share it, as they share the file descriptors. */
const waits = new Set<RetryWait>();
