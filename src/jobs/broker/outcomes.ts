/** What the end of an attempt means for its job, as pure functions. */
import { LIMITS, REASONS, type RpcReason } from '../../base/index.js';
import { ATTEMPTS_DEFAULT, clip, type FailureReport, type FinalReport } from '../protocol/messages.js';
import { type JobAttempt, type JobAttemptError, type JobError, withoutInput } from '../protocol/status.js';
import type { JobRecord, StoredAttempt, StoredClaim } from './record.js';
import { LOSSES_MAX, UNEXPLAINED_LOSSES_MAX, type Verdict } from './suspects.js';

/** Besides what workers report: the worker has never received the attempt, or has disappeared. */
export type AttemptEnd =
  | FinalReport
  | { readonly type: 'undelivered' }
  | { readonly type: 'workerLost'; readonly why: string; readonly verdict: Verdict };

export interface Circumstances {
  readonly wallMs: number;
  /** A number from 0 to 1, for the jitter of the backoff. */
  readonly random: number;
  /** How many times in a row workers have declined the job. */
  readonly declines: number;
  /** Whether its input was rejected, and another worker may accept it. */
  readonly isOfferedElsewhere: boolean;
  /** Whether it has children that have not ended. */
  readonly isParent: boolean;
}

/** @param record of a running job */
export function changesAfter(record: JobRecord, end: AttemptEnd, circumstances: Circumstances): Partial<JobRecord> {
  const { wallMs, declines } = circumstances;
  switch (end.type) {
    case 'succeeded': {
      const attempts = attemptsWith(record, 'succeeded', wallMs);
      return { state: 'succeeded', atMs: wallMs, message: end.output, progress: undefined, error: undefined, attempts };
    }
    case 'failed': {
      const outcome = end.isRejected ? 'rejected' : 'failed';
      const attempts = attemptsWith(record, outcome, wallMs, attemptError(end.error, end.stack));
      return { ...afterFailure(record, end, circumstances), attempts };
    }
    case 'aborted':
    case 'lost':
    case 'workerLost': {
      const outcome = end.type === 'aborted' ? 'aborted' : 'lost';
      const attempts = attemptsWith(record, outcome, wallMs, attemptError(errorOf('JOB_INTERRUPTED', end.why)));
      return { ...afterInterruption(record, end, circumstances), attempts };
    }
    case 'declined':
      return { state: 'delayed', atMs: wallMs + Math.min(DECLINED_MS * 2 ** declines, DECLINED_MS_MAX) };
    case 'busy':
    case 'undelivered':
      return { state: 'waiting' };
  }
}

export function cancelled(record: JobRecord, why: string, wallMs: number): Partial<JobRecord> {
  const error = errorOf('JOB_CANCELLED', why, record.claim !== undefined);
  const attempts = record.state === 'running' ? attemptsWith(record, 'cancelled', wallMs) : record.attempts;
  return { state: 'cancelled', atMs: wallMs, error, attempts };
}

export function interruptedByRestore(wallMs: number): Partial<JobRecord> {
  return interrupted(
    'the job may have run since the backup or before the recovery, and the method is not idempotent',
    wallMs,
  );
}

export function errorOf(reason: RpcReason, message: string, maybeExecuted = true): JobError {
  return { code: REASONS[reason].code, reason, message, maybeExecuted };
}

export function isIdempotent({ claim }: JobRecord): boolean {
  return claim?.isIdempotent === true;
}

function interrupted(why: string, wallMs: number): Partial<JobRecord> {
  return { state: 'interrupted', atMs: wallMs, error: errorOf('JOB_INTERRUPTED', why) };
}

function afterInterruption(
  record: JobRecord,
  end: Extract<AttemptEnd, { why: string }>,
  { wallMs, isParent }: Circumstances,
): Partial<JobRecord> {
  if (!isIdempotent(record)) return interrupted(`${end.why}, and the method is not idempotent`, wallMs);
  if (end.type === 'aborted') return { state: 'waiting' };
  const otherLosses = record.losses - record.workerLosses + (end.type === 'lost' ? 1 : 0);
  const { workerLosses, trial } = end.type === 'workerLost' ? end.verdict : record;
  const losses = otherLosses + workerLosses;
  const isExcused = end.type === 'workerLost' ? !end.verdict.isCulprit : isParent && losses < UNEXPLAINED_LOSSES_MAX;
  if (losses < LOSSES_MAX || isExcused) return { state: 'waiting', losses, workerLosses, trial };
  return interrupted(`${losses} attempts were lost, the last because ${end.why}`, wallMs);
}

function afterFailure(record: JobRecord, report: FailureReport, circumstances: Circumstances): Partial<JobRecord> {
  const { wallMs, random, isOfferedElsewhere } = circumstances;
  const { attempts = ATTEMPTS_DEFAULT, backoffMs = BACKOFF_MS_DEFAULT } = record.policy;
  const { error } = report;
  if (isOfferedElsewhere) return { state: 'waiting', error };

  const failures = record.failures + 1;
  if (!isIdempotent(record)) {
    const isInterrupted = error.reason === 'DEADLINE' && report.isUnstarted !== true;
    return { state: isInterrupted ? 'interrupted' : 'failed', atMs: wallMs, failures, error };
  }

  const pauseMs = Math.min(backoffMs * 2 ** record.failures, Math.max(backoffMs, BACKOFF_MS_MAX));
  // Any input of the batch may be the cause, so the failure only counts when the job has had it alone.
  if (report.isShared === true && !record.isUnbatched) {
    // Waiting longer does not help against an error that is final.
    const delayMs = report.retryAfterMs ?? (report.retryable || record.batchSizeMax === undefined ? pauseMs : 0);
    // With jitter, the jobs would return one by one, and each would get its own batch.
    const atMs = Math.ceil((wallMs + delayMs) / BATCH_RETRY_STEP_MS) * BATCH_RETRY_STEP_MS;
    return { state: 'delayed', atMs, error, ...nextBatch(record, report) };
  }
  const retryAtMs = wallMs + Math.ceil(report.retryAfterMs ?? pauseMs * (1 + random / 4));
  if (!report.retryable || failures >= attempts) return { state: 'failed', atMs: wallMs, failures, error };
  return { state: 'delayed', atMs: retryAtMs, failures, error };
}

/** Halves a batch that has failed as a whole, until the bad input is alone. */
function nextBatch(record: JobRecord, { retryable, batchSize = 1 }: FailureReport): Partial<JobRecord> {
  // Small batches are slower, so a failure that may be transient gets one more whole batch.
  if (retryable && !record.attempts.some(({ outcome }) => outcome === 'failed')) return {};
  const half = Math.ceil(Math.min(batchSize, record.batchSizeMax ?? batchSize) / 2);
  return half === 1 ? { isUnbatched: true, batchSizeMax: undefined } : { batchSizeMax: half };
}

/** The history of a running job, including the attempt that now ends. */
function attemptsWith(
  record: JobRecord,
  outcome: JobAttempt['outcome'],
  endedAtMs: number,
  error?: JobAttemptError,
): StoredAttempt[] {
  const { worker, isIdempotent } = record.claim as StoredClaim;
  const earlier = record.attempts.slice(1 - LIMITS.jobAttemptsKeptMax).map((each) => withoutStack(each, error?.stack));
  return [...earlier, { startedAtMs: record.atMs, endedAtMs, worker, outcome, isIdempotent, error }];
}

/** A stack is larger than the rest of a record, so only the latest attempt keeps one that repeats. */
function withoutStack(attempt: StoredAttempt, stack: string | undefined): StoredAttempt {
  if (stack === undefined || attempt.error?.stack !== stack) return attempt;
  return { ...attempt, error: { ...attempt.error, stack: undefined } };
}

function attemptError(error: JobError, stack?: string): JobAttemptError {
  const { code, reason, message, cause, failureId } = withoutInput(error);
  return {
    code,
    reason,
    message: clip(message, LIMITS.jobAttemptErrorCharsMax),
    cause: cause && clip(cause, LIMITS.jobAttemptErrorCharsMax),
    stack,
    ...(failureId === undefined ? {} : { failureId }),
  };
}

const BATCH_RETRY_STEP_MS = 250;
const DECLINED_MS = 50;
const DECLINED_MS_MAX = 5_000;
const BACKOFF_MS_DEFAULT = 1_000;
const BACKOFF_MS_MAX = 3_600_000;
