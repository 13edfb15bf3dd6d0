import { backoffMs, describeThrown } from '../base/index.js';
import type { WorkerHost } from '../worker/index.js';

export interface OpenFailure {
  readonly error: string;
  /** How often `open` has failed in a row. */
  readonly count: number;
  /** Until then, the worker does not try the partition again. */
  readonly retryAtMs: number;
  /** Until then, it leaves the partition with another worker that has taken it. */
  readonly returnAtMs: number;
}

/** The partitions that one worker could not open, and its backoff for each. */
export class OpenFailures {
  readonly byPartition = new Map<number, OpenFailure>();
  private readonly worker: WorkerHost;
  private readonly onBackoffEnd: () => void;

  constructor(worker: WorkerHost, onBackoffEnd: () => void) {
    this.worker = worker;
    this.onBackoffEnd = onBackoffEnd;
  }

  /** @param durationMs how long the attempt has kept the partition unavailable */
  record(partition: number, thrown: unknown, durationMs: number): void {
    const { clock, random } = this.worker;
    const count = (this.byPartition.get(partition)?.count ?? 0) + 1;
    const retryMs = backoffMs(BACKOFF, count - 1, random.float());
    const returnMs = retryMs + RETURN_FACTOR * durationMs;
    const error = describeThrown(thrown).slice(0, ERROR_CHARS_MAX);
    const nowMs = clock.nowMs();
    this.byPartition.set(partition, { error, count, retryAtMs: nowMs + retryMs, returnAtMs: nowMs + returnMs });
    // A timer may fire a fraction of a millisecond early.
    for (const delayMs of [retryMs, returnMs]) clock.setTimer(delayMs + 1, this.onBackoffEnd, { unref: true });
  }

  forget(partition: number): void {
    this.byPartition.delete(partition);
  }
}

const BACKOFF = { baseMs: 1_000, maxMs: 30_000 };
/** A worker whose `open` always hangs then makes working partitions unavailable for at most 10 % of the time. */
const RETURN_FACTOR = 10;
const ERROR_CHARS_MAX = 200;
