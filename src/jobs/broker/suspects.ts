/**
 * The search for a job that crashes workers, as pure functions. Most workers die for other reasons, so after one loss all
 * jobs restart immediately. Jobs that have lost two workers are *suspects*, and restart in groups. A suspect is *on trial*
 * until it has clearly outlived its lost attempts, which *clears* it. Each further crash divides only the group on trial.
 */
import { HOLD_MS } from '../protocol/messages.js';
import type { JobRecord, Trial } from './record.js';

export interface RunningJob {
  readonly record: JobRecord;
  /** On the leader's monotonic clock. */
  readonly startedMs: number;
  readonly isParent: boolean;
}

/** What the loss of its worker means for an idempotent job. */
export interface Verdict extends Pick<JobRecord, 'workerLosses' | 'trial'> {
  /** Whether no other job is a likely cause. */
  readonly isCulprit: boolean;
}

/** @param jobs all that the worker had received @param crashMs the latest time at which it may have died */
export function judgeCrash(jobs: readonly RunningJob[], crashMs: number): Map<RunningJob, Verdict> {
  const onTrial = jobs.filter((job) => standingOf(job, crashMs) === 'onTrial');
  const untried = jobs.filter((job) => standingOf(job, crashMs) === 'untried');
  const lostBeforeCount = jobs.filter(({ record }) => record.workerLosses > 0).length;
  const hasUntriedWork = untried.some(({ isParent }) => !isParent);

  function verdictOf(job: RunningJob): Verdict {
    const { record, isParent } = job;
    const standing = standingOf(job, crashMs);
    // Its earlier losses are forgotten, or a long job would collect those of one culprit after another.
    if (standing === 'cleared' && onTrial.length > 0) return { workerLosses: 0, trial: 'cleared', isCulprit: false };
    if (standing === 'cleared' && hasUntriedWork) return { workerLosses: 1, trial: undefined, isCulprit: false };

    const workerLosses = record.workerLosses + 1;
    const suspectCount = standing === 'onTrial' ? onTrial.length : lostBeforeCount;
    const trial = workerLosses < SUSPECT_LOSSES ? undefined : nextTrial(job, suspectCount, crashMs);
    const hasFailedLastTrial = standing === 'onTrial' && suspectCount === 1 && isLastTrial(record);
    // A parent probably only waits, so any job that works is a more likely cause.
    const isExcused = isParent && hasUntriedWork;
    const isCulprit = jobs.length === 1 || (hasFailedLastTrial && !isExcused) || workerLosses >= UNEXPLAINED_LOSSES_MAX;
    return { workerLosses, trial, isCulprit };
  }

  return new Map(jobs.map((job) => [job, verdictOf(job)]));
}

/** `undefined` unless the job is a suspect. */
export function trialOf({ trial }: JobRecord): Trial | undefined {
  return trial === 'cleared' ? undefined : trial;
}

export function isSuspect(record: JobRecord): boolean {
  return trialOf(record) !== undefined;
}

/** Whether a crash during the job's trial would end it. */
export function isLastTrial(record: JobRecord): boolean {
  return trialOf(record)?.groupSize === 1 && record.losses >= LOSSES_MAX - 1;
}

/** How long the next group waits for a running suspect. The limit rises with the evidence that any job is to blame. */
export function headStartMs(record: JobRecord): number {
  const limitMs = EARLY_HEAD_STARTS_MS[record.workerLosses - SUSPECT_LOSSES] ?? HEAD_START_MS_MAX;
  return Math.min(trialOf(record)?.durationMs ?? 0, limitMs);
}

function standingOf({ record: { trial }, startedMs }: RunningJob, atMs: number): 'untried' | 'onTrial' | 'cleared' {
  if (trial === undefined) return 'untried';
  return trial === 'cleared' || atMs - startedMs >= trial.durationMs ? 'cleared' : 'onTrial';
}

function nextTrial({ record, startedMs }: RunningJob, suspectCount: number, crashMs: number): Trial {
  // The time of a crash is only known to within one poll.
  const durationMs = Math.ceil(TRIAL_FACTOR * Math.max(0, crashMs - startedMs)) + HOLD_MS;
  return {
    groupSize: Math.ceil(suspectCount / GROUPS),
    durationMs: Math.max(durationMs, trialOf(record)?.durationMs ?? 0),
  };
}

/** A job that crashes its worker must not take down one worker after another forever. */
export const LOSSES_MAX = 5;
/** Ends a job that the search can neither clear nor single out. */
export const UNEXPLAINED_LOSSES_MAX = 20;
const SUSPECT_LOSSES = 2;
/** More than two, because a crash costs much more than a trial. One of 125 jobs is found within {@link LOSSES_MAX} crashes. */
const GROUPS = 5;
const TRIAL_FACTOR = 1.5;
/** After two and three losses. */
const EARLY_HEAD_STARTS_MS = [6_000, 30_000];
const HEAD_START_MS_MAX = 3_600_000;
