import { backoffMs, describeThrown } from '../base/index.js';
import type { WorkerHost } from '../worker/index.js';

export interface OpenFailure {
  readonly error: string;
  /** How often `open` has failed in a row. */
  readonly count: number;
  /** Whether the worker may try the partition again if it has no owner. */
  mayRetry: boolean;
  /** Whether it may also take the partition from another worker. */
  mayReturn: boolean;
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
    const error = describeThrown(thrown).slice(0, ERROR_CHARS_MAX);
    const failure: OpenFailure = { error, count, mayRetry: false, mayReturn: false };
    this.byPartition.set(partition, failure);
    const allow = (what: 'mayRetry' | 'mayReturn') => (): void => {
      failure[what] = true;
      this.onBackoffEnd();
    };
    clock.setTimer(retryMs, allow('mayRetry'), { unref: true });
    clock.setTimer(retryMs + RETURN_FACTOR * durationMs, allow('mayReturn'), { unref: true });
  }

  forget(partition: number): void {
    this.byPartition.delete(partition);
  }
}

const BACKOFF = { baseMs: 1_000, maxMs: 30_000 };
/** A worker whose `open` always hangs then makes working partitions unavailable for at most 10 % of the time. */
const RETURN_FACTOR = 10;
export const ERROR_CHARS_MAX = 200;
