import type { Clock } from '../base/index.js';

/** Lets functions wait until no call is in flight. A wait with a timeout keeps the process alive. */
export class IdleWaiters {
  private readonly waiters = new Set<() => void>();

  get count(): number {
    return this.waiters.size;
  }

  /** Resolves at the next `wake`, or after `timeoutMs`. */
  wait(clock: Clock, timeoutMs: number | undefined): Promise<void> {
    return new Promise((resolve) => {
      const done = (): void => {
        timer?.cancel();
        this.waiters.delete(done);
        resolve();
      };
      const timer = timeoutMs === undefined ? undefined : clock.setTimer(timeoutMs, done);
      this.waiters.add(done);
    });
  }

  wake(): void {
    for (const done of [...this.waiters]) done();
  }
}
