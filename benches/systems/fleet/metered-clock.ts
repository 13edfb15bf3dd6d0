import type { Timer } from '../../../src/base/index.js';
import { SimulatedClock, SimulatedProcess } from '../../../src/testing/index.js';

/**
 * A simulated clock that attributes real time to simulated processes. An event of a process lasts until the clock's
 * next step, so that it includes the promises that it resolves. Reading the CPU time for each event would cost too
 * much, so the result equals CPU time only on an idle machine.
 */
export class MeteredClock extends SimulatedClock {
  private running: MeteredProcess | undefined;
  private sinceMs = 0;

  constructor() {
    super({ isClosedWorld: true });
  }

  override step(): boolean {
    this.switchTo(undefined);
    return super.step();
  }

  override async runUntil(predicate: () => boolean, maxMs: number): Promise<boolean> {
    const holds = await super.runUntil(predicate, maxMs);
    this.switchTo(undefined);
    return holds;
  }

  switchTo(next: MeteredProcess | undefined): void {
    if (next === this.running) return;
    const nowMs = performance.now();
    if (this.running !== undefined) this.running.busyUs += 1_000 * (nowMs - this.sinceMs);
    this.running = next;
    this.sinceMs = nowMs;
  }
}

export class MeteredProcess extends SimulatedProcess {
  /** The real time that the events of this process have taken. */
  busyUs = 0;
  private readonly meter: MeteredClock;

  constructor(clock: MeteredClock) {
    super({ clock });
    this.meter = clock;
  }

  override setTimer(delayMs: number, fire: () => void): Timer {
    return super.setTimer(delayMs, this.metered(fire));
  }

  override defer(fire: () => void): void {
    super.defer(this.metered(fire));
  }

  override receive(fire: () => void): void {
    super.receive(this.metered(fire));
  }

  private metered(fire: () => void): () => void {
    return () => {
      this.meter.switchTo(this);
      fire();
    };
  }
}
