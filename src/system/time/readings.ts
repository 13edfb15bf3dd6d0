/** The readings of the system clock. They follow a test's fake time while it advances, and real time while it is paused. */
import { type SinonClock, sinonClockOf } from './fake-libraries.js';
import { performance, setImmediate } from './real-timers.js';

/** Never goes backwards, so it keeps the time that a test has skipped when the real clock is restored. */
export class MonotonicTime {
  private readonly onSkip: () => void;
  /** The fake clock of the latest reading. Any other replacement of `performance.now`, such as a wrapper, counts as real. */
  private source: SinonClock | undefined;
  private fake: FakeTime | undefined;
  private offsetMs = 0;
  private latestMs = 0;
  /** The smallest lead over real time since the last skip. */
  private leadMs = 0;

  /** @param onSkip called when a test has advanced the time */
  constructor(onSkip: () => void) {
    this.onSkip = onSkip;
  }

  get isFake(): boolean {
    return this.fake !== undefined;
  }

  readonly nowMs = (): number => {
    const current = globalThis.performance;
    const readingMs = current.now();
    const source = sinonClockOf(current);
    if (source !== this.source) this.switchTo(source, readingMs);
    return this.fake === undefined ? readingMs + this.offsetMs : this.follow(this.fake, readingMs);
  };

  private follow(fake: FakeTime, readingMs: number): number {
    const runningMs = fake.runningMs(readingMs);
    // Clearing all timers also resets the fake time.
    this.offsetMs = Math.max(this.offsetMs, this.latestMs - runningMs);
    this.latestMs = runningMs + this.offsetMs;
    this.noticeSkip();
    return this.latestMs;
  }

  /** A fake clock that runs at the speed of real time skips nothing. */
  private noticeSkip(): void {
    const leadMs = this.latestMs - performance.now();
    const hasSkipped = leadMs > this.leadMs + SKIP_MS_MIN;
    if (hasSkipped || leadMs < this.leadMs) this.leadMs = leadMs;
    if (hasSkipped) this.onSkip();
  }

  private switchTo(source: SinonClock | undefined, readingMs: number): void {
    // With whole numbers, advancing by exactly a timeout reaches its deadline without a rounding error.
    this.latestMs = Math.ceil(this.fake === undefined ? performance.now() + this.offsetMs : this.latestMs);
    this.source = source;
    this.fake = source === undefined ? undefined : new FakeTime();
    this.offsetMs = this.latestMs - readingMs;
  }
}

/**
 * `Date.now()`, fake or not. The default fake timers stop the date along with everything else, so under them it is kept running,
 * for the retries of jobs. A test that leaves `setImmediate` real has chosen what to fake, and gets exactly its date.
 */
export class WallTime {
  private fake: { readonly date: DateConstructor; readonly time: FakeTime } | undefined;

  readonly wallMs = (): number => {
    if (globalThis.setImmediate === setImmediate) return Date.now();
    if (this.fake?.date !== Date) this.fake = { date: Date, time: new FakeTime() };
    return this.fake.time.runningMs(Date.now());
  };
}

class FakeTime {
  private readingMs = Number.NaN;
  private addedMs = 0;
  /** The real time from which more is added. */
  private runsFromMs = 0;

  /** Adds to a reading the real time for which the fake clock has been paused. */
  runningMs(readingMs: number): number {
    const realMs = Math.floor(performance.now());
    if (readingMs !== this.readingMs) {
      this.readingMs = readingMs;
      this.runsFromMs = realMs + (globalThis.setImmediate === setImmediate ? DELIBERATE_HOLD_MS : HOLD_MS);
    } else if (realMs > this.runsFromMs) {
      this.addedMs += realMs - this.runsFromMs;
      this.runsFromMs = realMs;
    }
    return readingMs + this.addedMs;
  }
}

/** After each step of fake time, real time does not count for this long, so that the test can check the state at that step. */
export const HOLD_MS = 250;
/** A test that leaves `setImmediate` real may rely on stopped time throughout. This is the default timeout of Jest and Vitest. */
const DELIBERATE_HOLD_MS = 5_000;
const SKIP_MS_MIN = 5;
