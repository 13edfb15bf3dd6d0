/**
 * A clock that pauses while this process is not scheduled. On a busy machine, the cluster needs more time for
 * everything, and so do the proxies and the clients in this process.
 */
export class PatientClock {
  nowMs = 0;
  private lastMs = performance.now();
  private readonly startedMs = this.lastMs;
  private readonly timer: NodeJS.Timeout;

  constructor() {
    this.timer = setInterval(() => {
      const passedMs = performance.now() - this.lastMs;
      this.lastMs += passedMs;
      this.nowMs += Math.min(passedMs, PASSED_MS_MAX);
    }, TICK_MS);
  }

  /** The total paused time. */
  get lostMs(): number {
    return this.lastMs - this.startedMs - this.nowMs;
  }

  stop(): void {
    clearInterval(this.timer);
  }
}

const TICK_MS = 20;
/** A tick may be this late without counting as a pause. */
const PASSED_MS_MAX = 40;
