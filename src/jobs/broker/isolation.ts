/**
 * Finds the job that crashes workers among those that were lost with it. Most workers die for other reasons, so after one
 * loss all jobs restart immediately. After two, a job is a suspect, and suspects start one at a time on each worker. After
 * three, it also gets a worker to itself. The periods are limited, so that one long job cannot idle a worker.
 */
import { LOSSES_MAX } from './outcomes.js';
import type { JobRecord } from './record.js';

export function isSuspect({ workerLosses }: JobRecord): boolean {
  return workerLosses >= SUSPECT_LOSSES;
}

/** Whether the job should still wait for a worker that runs nothing else. */
export function needsEmptyWorker(record: JobRecord, waitedMs: number): boolean {
  return isIsolated(record) && waitedMs < ISOLATION_MS;
}

/** The suspects that run on one worker. A parent that waits for its children is ignored, because they must run. */
export class WorkerIsolation {
  /** With the time of their start. */
  private readonly suspects = new Map<RunningJob, number>();
  private reservedSinceMs = Number.NEGATIVE_INFINITY;
  private reservedUntilMs = Number.NEGATIVE_INFINITY;
  private closedSinceMs = Number.NEGATIVE_INFINITY;

  get suspectCount(): number {
    return this.suspects.size;
  }

  onStart(job: RunningJob, nowMs: number): void {
    if (!isSuspect(job.record)) return;
    this.suspects.set(job, nowMs);
    if (isIsolated(job.record) && nowMs - this.closedSinceMs >= ISOLATION_INTERVAL_MS) this.closedSinceMs = nowMs;
    this.reservedUntilMs = Number.NEGATIVE_INFINITY;
  }

  onEnd(job: RunningJob): void {
    this.suspects.delete(job);
  }

  /** Keeps new jobs away, so that the worker becomes empty. It lapses unless it is repeated. Returns false if the time is up. */
  reserve(nowMs: number): boolean {
    if (nowMs - this.reservedSinceMs >= ISOLATION_INTERVAL_MS) this.reservedSinceMs = nowMs;
    if (nowMs - this.reservedSinceMs >= ISOLATION_MS) return false;
    this.reservedUntilMs = nowMs + RESERVATION_MS;
    return true;
  }

  admitsOrdinaryJobs(nowMs: number): boolean {
    if (nowMs < this.reservedUntilMs) return false;
    if (nowMs - this.closedSinceMs >= ISOLATION_MS) return true;
    return [...this.suspects.keys()].every(({ record, isParent }) => isParent || !isIsolated(record));
  }

  admits(job: JobRecord, nowMs: number): boolean {
    if (!isIsolated(job) && !this.admitsOrdinaryJobs(nowMs)) return false;
    if (!isSuspect(job)) return true;
    for (const [{ record, isParent }, startedMs] of this.suspects) {
      if (!isParent && nowMs - startedMs < headStartMs(record, job)) return false;
    }
    return true;
  }
}

function isIsolated({ workerLosses }: JobRecord): boolean {
  return workerLosses >= ISOLATED_LOSSES;
}

/** How long a running suspect keeps the next one away. If another loss would end both, it must outlive its lost attempts. */
function headStartMs(running: JobRecord, next: JobRecord): number {
  if (Math.min(running.workerLosses, next.workerLosses) < LOSSES_MAX - 1) return SUSPECT_INTERVAL_MS;
  const lost = running.attempts.filter(({ outcome }) => outcome === 'lost');
  return Math.max(SUSPECT_INTERVAL_MS, ...lost.map(({ startedAtMs, endedAtMs }) => endedAtMs - startedAtMs));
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
/** A worker does each of the two once in this time, so that other jobs run however many suspects follow each other. */
const ISOLATION_INTERVAL_MS = 4 * ISOLATION_MS;
/** Longer than the interval at which a queue with waiting jobs is dispatched. */
const RESERVATION_MS = 2_000;
