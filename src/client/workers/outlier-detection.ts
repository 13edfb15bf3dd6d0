export interface OutlierOptions {
  /** The number of consecutive failures that ejects a worker; 0 disables ejection. */
  readonly consecutiveFailures: number;
  /** Duration of the first ejection. Each further one is twice as long. */
  readonly ejectionBaseMs: number;
  /** Maximum duration of an ejection. */
  readonly ejectionMaxMs: number;
  /** The share of the workers that may be ejected at the same time. */
  readonly ejectedShareMax: number;
}

/** What the detector knows about one worker. */
export interface OutlierRecord {
  /** The number of failures since the last success. */
  failures: number;
  /** The number of recent ejections; each doubles the next one. It falls by 1 for every `ejectionMaxMs` without one. */
  ejections: number;
  /** When the worker is readmitted; 0 while it is not ejected. */
  ejectedUntilMs: number;
  /** When the worker was last readmitted, or when `ejections` last fell. */
  healthySinceMs: number;
}

/**
 * Passive health checking: a worker whose calls fail several times in a row gets no calls for a while, longer each
 * time. Only a share of the workers is ejected at the same time. When more of them fail, the cause is probably
 * elsewhere, and the remaining workers could not carry the load.
 */
export class OutlierDetector {
  private readonly options: OutlierOptions;
  private readonly ejected = new Set<OutlierRecord>();

  constructor(options: OutlierOptions) {
    this.options = { ...options };
  }

  get ejectedCount(): number {
    return this.ejected.size;
  }

  /** Counts a failure of `worker`, one of `workerCount` workers. Returns whether this failure ejects it. */
  countFailure(worker: OutlierRecord, workerCount: number, nowMs: number): boolean {
    const { consecutiveFailures, ejectedShareMax, ejectionBaseMs, ejectionMaxMs } = this.options;
    worker.failures += 1;
    if (consecutiveFailures === 0 || worker.failures < consecutiveFailures) return false;
    if (worker.ejectedUntilMs !== 0 || this.ejected.size + 1 > workerCount * ejectedShareMax) return false;
    const durationMs = Math.min(ejectionMaxMs, ejectionBaseMs * 2 ** worker.ejections);
    worker.ejections += 1;
    worker.ejectedUntilMs = nowMs + durationMs;
    this.ejected.add(worker);
    return true;
  }

  /** Whether the next failure of `worker` continues a series that is on its way to an ejection. @internal */
  isInSeries({ failures }: OutlierRecord): boolean {
    return failures > 0 && failures < this.options.consecutiveFailures;
  }

  /**
   * Readmits `worker` if its ejection has ended, and returns whether it did. Lowers `ejections` while it stays healthy.
   */
  readmitWhenDue(worker: OutlierRecord, nowMs: number): boolean {
    if (worker.ejectedUntilMs !== 0) {
      if (nowMs < worker.ejectedUntilMs) return false;
      this.readmit(worker, nowMs);
      return true;
    }
    if (worker.ejections > 0 && nowMs - worker.healthySinceMs >= this.options.ejectionMaxMs) {
      worker.ejections -= 1;
      worker.healthySinceMs = nowMs;
    }
    return false;
  }

  /** Ends the ejection of `worker`, if it is ejected. */
  readmit(worker: OutlierRecord, nowMs: number): void {
    if (!this.ejected.delete(worker)) return;
    worker.ejectedUntilMs = 0;
    worker.failures = 0;
    worker.healthySinceMs = nowMs;
  }

  /** Must be called when the worker was removed, so that it no longer counts as ejected. */
  forget(worker: OutlierRecord): void {
    this.ejected.delete(worker);
  }
}

export function newOutlierRecord(): OutlierRecord {
  return { failures: 0, ejections: 0, ejectedUntilMs: 0, healthySinceMs: 0 };
}
