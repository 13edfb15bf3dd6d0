/**
 * Finds the job that crashes workers among those that were lost with it. Most workers die for other reasons, so after one
 * loss all jobs restart immediately. After two, a job is a suspect, and suspects start one at a time on each worker. After
 * three, it also gets a worker to itself. The periods are limited, so that one long job cannot idle a worker.
 */
import type { JobRecord } from './record.js';

export function isSuspect({ losses }: JobRecord): boolean {
  return losses >= SUSPECT_LOSSES;
}

/** Whether the job should still wait for a worker that runs nothing else. */
export function needsEmptyWorker({ losses }: JobRecord, waitedMs: number): boolean {
  return losses >= ISOLATED_LOSSES && waitedMs < ISOLATION_MS;
}

/** The suspects that run on one worker. A parent that waits for its children is ignored, because they must run. */
export class WorkerIsolation {
  /** With the time of their start. */
  private readonly suspects = new Map<RunningJob, number>();
  private reservedUntilMs = Number.NEGATIVE_INFINITY;

  onStart(job: RunningJob, nowMs: number): void {
    if (!isSuspect(job.record)) return;
    this.suspects.set(job, nowMs);
    this.reservedUntilMs = Number.NEGATIVE_INFINITY;
  }

  onEnd(job: RunningJob): void {
    this.suspects.delete(job);
  }

  /** Keeps new jobs away, so that the worker becomes empty. It lapses unless it is repeated. */
  reserve(nowMs: number): void {
    this.reservedUntilMs = nowMs + RESERVATION_MS;
  }

  admitsOrdinaryJobs(nowMs: number): boolean {
    if (nowMs < this.reservedUntilMs) return false;
    for (const [{ record, isParent }, startedMs] of this.suspects) {
      if (!isParent && record.losses >= ISOLATED_LOSSES && nowMs - startedMs < ISOLATION_MS) return false;
    }
    return true;
  }

  admitsSuspect({ losses }: JobRecord, nowMs: number): boolean {
    if (losses < ISOLATED_LOSSES && !this.admitsOrdinaryJobs(nowMs)) return false;
    for (const [{ record, isParent }, startedMs] of this.suspects) {
      const areBothIsolated = losses >= ISOLATED_LOSSES && record.losses >= ISOLATED_LOSSES;
      if (!isParent && (areBothIsolated || nowMs - startedMs < SUSPECT_INTERVAL_MS)) return false;
    }
    return true;
  }
}

interface RunningJob {
  readonly record: JobRecord;
  readonly isParent: boolean;
}

const SUSPECT_LOSSES = 2;
const ISOLATED_LOSSES = 3;
/** The next suspect starts when the previous one has ended, or has run for this long. */
const SUSPECT_INTERVAL_MS = 30_000;
/** How long a job waits for an empty worker, and how long it then has that worker to itself. */
const ISOLATION_MS = 60_000;
/** Longer than the interval at which a queue with waiting jobs is dispatched. */
const RESERVATION_MS = 2_000;
