import type { Timer } from '../../../src/base/index.js';
import type { SimulatedClock, SimulatedProcess } from '../../../src/testing/index.js';

/** Lets synchronous code take time. The clock of its process runs ahead, and the process is paused until the others catch up. */
export class SimulatedCpu {
  private readonly clock: SimulatedClock;
  private readonly process: SimulatedProcess;
  private busyUntilMs = 0;
  private busyMs = 0;
  private timer: Timer | undefined;

  constructor(clock: SimulatedClock, process: SimulatedProcess) {
    this.clock = clock;
    this.process = process;
    const setTimer = process.setTimer.bind(process);
    process.nowMs = () => Math.max(clock.nowMs(), this.busyUntilMs);
    process.setTimer = (delayMs, fire) => setTimer(delayMs + process.nowMs() - clock.nowMs() + ROUNDING_MS, fire);
    Object.assign(process, { idleMs: () => process.nowMs() - this.busyMs });
  }

  /** How far the process is ahead. Its packets must be delayed by this, or they would arrive before they were sent. */
  get aheadMs(): number {
    return this.process.nowMs() - this.clock.nowMs();
  }

  compute(ms: number): void {
    this.busyUntilMs = this.process.nowMs() + ms;
    this.busyMs += ms;
    this.process.pause();
    this.timer?.cancel();
    this.timer = this.clock.setTimer(this.busyUntilMs - this.clock.nowMs(), () => this.process.resume());
  }
}

const ROUNDING_MS = 1e-6;
