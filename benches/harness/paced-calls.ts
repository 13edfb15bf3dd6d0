import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { LatencyRecorder } from './latency.js';
import type { Figure } from './row.js';

/**
 * Makes sequential, paced calls of several kinds, and measures their latency during other load.
 */
export class PacedCalls {
  private readonly latencies = new Map<string, LatencyRecorder>();
  private readonly ended: Promise<unknown>;
  private isMeasuring = false;
  private isOver = false;
  private readonly pauseMs: number;

  constructor(kinds: Readonly<Record<string, () => Promise<unknown>>>, pauseMs: number) {
    this.pauseMs = pauseMs;
    this.ended = Promise.all(Object.entries(kinds).map(([name, call]) => this.repeat(name, call)));
    this.ended.catch(() => undefined); // `stop` reports it
  }

  /** Call this after the warm-up. */
  measure(): void {
    this.isMeasuring = true;
  }

  /** Returns the p50 and p99 of each kind. @throws the error of the first call that failed */
  async stop(): Promise<Figure[]> {
    this.isOver = true;
    await this.ended;
    return [...this.latencies].flatMap(([name, recorder]) => [
      { metric: `${name}P50Ms`, value: recorder.percentileMs(50), unit: 'ms' },
      { metric: `${name}P99Ms`, value: recorder.percentileMs(99), unit: 'ms' },
    ]);
  }

  private async repeat(name: string, call: () => Promise<unknown>): Promise<void> {
    const recorder = new LatencyRecorder();
    this.latencies.set(name, recorder);
    while (!this.isOver) {
      const startMs = performance.now();
      await call();
      if (this.isMeasuring) recorder.record(performance.now() - startMs);
      await sleep(this.pauseMs);
    }
  }
}
