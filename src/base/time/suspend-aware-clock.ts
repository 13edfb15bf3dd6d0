import type { Clock, Timer } from './clock.js';

/**
 * A monotonic clock that includes the time for which the machine was suspended, for measuring leases. The monotonic clock and the
 * timers of Node.js stop during a suspend, while the rest of the cluster continues.
 *
 * A suspend shows as a jump of the wall clock. A step forward looks the same, and counts too. A step back is ignored.
 */
export class SuspendAwareClock {
  /** When the latest suspend was noticed, on the underlying clock. */
  resumedMs = Number.NEGATIVE_INFINITY;
  private readonly clock: Pick<Clock, 'nowMs' | 'setTimer'>;
  private readonly machine: Pick<Clock, 'nowMs' | 'wallMs'>;
  /** The wall clock minus the monotonic clock, at the latest reading. */
  private skewMs: number;
  /** The wall clock at that reading. */
  private wallMs = 0;
  private totalMs = 0;
  /** For each pending timer, a function that restarts it with the time that it has left. */
  private readonly timers = new Set<() => void>();
  private nextCheck: Timer | undefined;

  constructor(clock: Pick<Clock, 'nowMs' | 'wallMs' | 'setTimer' | 'forSuspends'>) {
    this.clock = clock;
    this.machine = clock.forSuspends?.() ?? clock;
    this.skewMs = this.readSkewMs();
  }

  nowMs(): number {
    return this.clock.nowMs() + this.suspendedMs();
  }

  /** The total duration of all suspends since this object was created. */
  suspendedMs(): number {
    // The wall clock has not moved, so it has not jumped. That saves a reading of the other clock for most calls of a busy process.
    if (this.machine.wallMs() === this.wallMs) return this.totalMs;
    let skewMs = this.readSkewMs();
    // This process may merely have been descheduled between the readings of the two clocks.
    if (Math.abs(skewMs - this.skewMs) > JUMP_MS_MIN) skewMs = this.readSkewMs();
    const jumpMs = skewMs - this.skewMs;
    this.skewMs = skewMs;
    if (jumpMs > JUMP_MS_MIN) {
      this.totalMs += jumpMs;
      this.resumedMs = this.clock.nowMs();
      for (const restart of this.timers) restart();
    }
    return this.totalMs;
  }

  /**
   * Calls `fire` when {@link nowMs} reaches `dueMs`, or within {@link CHECK_MS} after a suspend in which it did. Does not keep the
   * process alive.
   */
  setTimerAt(dueMs: number, fire: () => void): Timer {
    const cancel = (): void => {
      timer.cancel();
      this.timers.delete(restart);
      if (this.timers.size === 0) this.nextCheck?.cancel();
    };
    const onDue = (): void => {
      cancel();
      fire();
    };
    const start = (): Timer => this.clock.setTimer(dueMs - this.totalMs - this.clock.nowMs(), onDue, { unref: true });
    const restart = (): void => {
      timer.cancel();
      timer = start();
    };
    let timer = start();
    if (this.timers.size === 0) this.checkPeriodically();
    this.timers.add(restart);
    return { cancel };
  }

  private checkPeriodically(): void {
    const check = (): void => {
      this.checkPeriodically();
      this.suspendedMs();
    };
    this.nextCheck = this.clock.setTimer(CHECK_MS, check, { unref: true });
  }

  private readSkewMs(): number {
    this.wallMs = this.machine.wallMs();
    return this.wallMs - this.machine.nowMs();
  }
}

/** Well above the resolution of the wall clock. */
const JUMP_MS_MIN = 20;
const CHECK_MS = 500;
