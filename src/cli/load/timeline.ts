import { LatencyHistogram } from './record.js';
import { addTo } from './worker-log.js';

/** What has happened in one interval of a test. */
export class Interval {
  /** Of successful and failed calls. */
  readonly latencies = new LatencyHistogram(2);
  readonly firstMessages = new LatencyHistogram(2);
  successes = 0;
  failed = 0;
  /** Received in streams. */
  messages = 0;
  /** Attempts by worker id. */
  readonly workers = new Map<string, number>();

  addWorkers(counts: ReadonlyMap<string, number>): void {
    for (const [id, calls] of counts) if (calls > 0) addTo(this.workers, id, calls);
  }

  merge(other: Interval): void {
    this.latencies.merge(other.latencies);
    this.firstMessages.merge(other.firstMessages);
    this.successes += other.successes;
    this.failed += other.failed;
    this.messages += other.messages;
    this.addWorkers(other.workers);
  }
}

/** The course of a test, for its charts. To keep its memory constant, a long test gets longer intervals. */
export class Timeline {
  intervalMs = FIRST_INTERVAL_MS;
  intervals: Interval[] = [];
  /** Moments that the charts label, such as the end of the warm-up. */
  readonly marks: { readonly atMs: number; readonly label: string }[] = [];

  /** The interval that contains a time since the start of the test. */
  at(elapsedMs: number): Interval {
    while (elapsedMs >= INTERVALS_MAX * this.intervalMs) this.mergePairs();
    const index = Math.floor(elapsedMs / this.intervalMs);
    while (this.intervals.length <= index) this.intervals.push(new Interval());
    return this.intervals[index] as Interval;
  }

  /** Ends the timeline. At a low rate it lengthens the intervals, because most would be empty and the others spikes. */
  end(elapsedMs: number): void {
    this.at(elapsedMs);
    const total = (count: (interval: Interval) => number): number =>
      this.intervals.reduce((sum, each) => sum + count(each), 0);
    const events = total(({ successes }) => successes) || total(({ messages, failed }) => messages + failed);
    while (this.intervals.length >= 2 * INTERVALS_MIN && events < EVENTS_MIN * this.intervals.length) this.mergePairs();
    // The rate of a short last interval would be noise.
    const isShort = elapsedMs % this.intervalMs < this.intervalMs / 2;
    if (isShort && this.intervals.length > 1) this.intervals.at(-2)?.merge(this.intervals.pop() as Interval);
  }

  private mergePairs(): void {
    for (const [index, interval] of this.intervals.entries())
      if (index % 2 === 1) this.intervals[index - 1]?.merge(interval);
    this.intervals = this.intervals.filter((_, index) => index % 2 === 0);
    this.intervalMs *= 2;
  }
}

export const FIRST_INTERVAL_MS = 250;
const INTERVALS_MIN = 5;
const INTERVALS_MAX = 400;
/** The average number of calls that an interval should have, or of messages if the streams are endless. */
const EVENTS_MIN = 20;
