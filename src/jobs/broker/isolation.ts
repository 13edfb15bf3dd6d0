import type { JobRecord } from './record.js';
import { headStartMs, isLastTrial, isSuspect, type RunningJob, trialOf } from './suspects.js';

/**
 * Runs one group of suspects at a time on a worker; see `suspects.ts`. Other jobs start as usual, except around a last
 * trial, where their crash would end the wrong job.
 */
export class WorkerIsolation {
  private readonly jobs: ReadonlyMap<string, RunningJob>;
  /** The suspects that have their head start. {@link currentGroup} removes the others. */
  private readonly group = new Set<RunningJob>();
  private reservedUntilMs = Number.NEGATIVE_INFINITY;

  /** @param jobs a live view of all jobs on the worker */
  constructor(jobs: ReadonlyMap<string, RunningJob>) {
    this.jobs = jobs;
  }

  onStart(job: RunningJob): void {
    if (!isSuspect(job.record)) return;
    this.group.add(job);
    this.reservedUntilMs = Number.NEGATIVE_INFINITY;
  }

  onEnd(job: RunningJob): void {
    this.group.delete(job);
  }

  /** @param record `undefined` for any job that has never been a suspect */
  admits(record: JobRecord | undefined, nowMs: number): boolean {
    if (nowMs < this.reservedUntilMs && (record === undefined || !isLastTrial(record))) return false;
    if (this.group.size === 0) return true;
    const group = this.currentGroup(nowMs);
    if (record !== undefined && isSuspect(record)) {
      return group.length < groupSizeOf(record) && group.every((job) => group.length < groupSizeOf(job.record));
    }
    return group.every((job) => nowMs >= job.startedMs + distanceMs(job.record, record));
  }

  /** How long a suspect has to wait for the jobs that have recently started here, unless they end. */
  delayMs(suspect: JobRecord, nowMs: number): number {
    if (!isLastTrial(suspect)) return 0;
    let delayMs = 0;
    for (const { record, startedMs } of this.jobs.values()) {
      // Suppose that the culprit outlives its trial by a second. Its crash must not fall into the last trial of the next job.
      const factor = record.trial === undefined ? 1 : CLEARED_DISTANCE_FACTOR;
      delayMs = Math.max(delayMs, startedMs + factor * distanceMs(suspect, record) - nowMs);
    }
    return delayMs;
  }

  /** Keeps away the new jobs that would prolong a suspect's delay. It lapses unless it is repeated. */
  reserve(delayMs: number, nowMs: number): void {
    if (delayMs <= ORDINARY_DISTANCE_MS_MAX) this.reservedUntilMs = nowMs + RESERVATION_MS;
  }

  private currentGroup(nowMs: number): RunningJob[] {
    for (const job of this.group) {
      if (nowMs >= job.startedMs + headStartMs(job.record)) this.group.delete(job);
    }
    return [...this.group];
  }
}

function groupSizeOf(record: JobRecord): number {
  return trialOf(record)?.groupSize ?? Number.POSITIVE_INFINITY;
}

/** The minimum time between the starts of a suspect and of another job, in either order. */
function distanceMs(suspect: JobRecord, other: JobRecord | undefined): number {
  if (!isLastTrial(suspect)) return 0;
  return other?.trial === undefined ? Math.min(headStartMs(suspect), ORDINARY_DISTANCE_MS_MAX) : headStartMs(suspect);
}

/** For jobs that have never been suspects, so that one long trial cannot idle a worker. */
const ORDINARY_DISTANCE_MS_MAX = 60_000;
const CLEARED_DISTANCE_FACTOR = 3;
/** Longer than the interval at which a queue with waiting jobs is dispatched. */
const RESERVATION_MS = 2_000;
