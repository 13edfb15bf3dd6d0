import type { Timer } from '../../../src/base/index.js';
import { SimulatedProcess } from '../../../src/testing/index.js';

/** A process whose machine can be suspended: its monotonic clock and its timers stop, and its wall clock continues. */
export class SuspendableProcess extends SimulatedProcess {
  /** The duration of all suspensions that have ended. */
  private skippedMs = 0;
  private suspendedAtMs: number | undefined;

  override nowMs(): number {
    return (this.suspendedAtMs ?? super.nowMs()) - this.skippedMs;
  }

  override setTimer(delayMs: number, fire: () => void): Timer {
    const dueMs = this.nowMs() + delayMs;
    let timer: Timer;
    const arm = (): void => {
      const { skippedMs } = this;
      timer = super.setTimer(dueMs - this.nowMs() + MARGIN_MS, () => (this.skippedMs === skippedMs ? fire() : arm()));
    };
    arm();
    return { cancel: () => timer.cancel() };
  }

  /** Stops the monotonic clock of a paused process, until it resumes. */
  suspend(): void {
    if (this.isPaused) this.suspendedAtMs ??= super.nowMs();
  }

  override resume(): void {
    this.wake();
    super.resume();
  }

  override kill(): void {
    this.wake();
    super.kill();
  }

  private wake(): void {
    if (this.suspendedAtMs !== undefined) this.skippedMs += super.nowMs() - this.suspendedAtMs;
    this.suspendedAtMs = undefined;
  }
}

/** A timer must not fire early because of a rounding error. */
const MARGIN_MS = 1e-6;
