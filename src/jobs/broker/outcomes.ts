/** What the end of an attempt means for its job, as pure functions. */
import { REASONS, type RpcReason } from '../../base/index.js';
import type { AttemptReport } from '../protocol/messages.js';
import type { JobError } from '../protocol/status.js';
import type { JobRecord } from './record.js';

/** Besides what workers report: the worker has never received the attempt. */
export type AttemptEnd = AttemptReport | { readonly type: 'undelivered' };

interface Circumstances {
  readonly wallMs: number;
  /** A number from 0 to 1, for the jitter of the backoff. */
  readonly random: number;
  readonly declines: number;
}

export function changesAfter(
  record: JobRecord,
  end: AttemptEnd,
  { wallMs, random, declines }: Circumstances,
): Partial<JobRecord> {
  switch (end.type) {
    case 'succeeded':
      return { state: 'succeeded', atMs: wallMs, message: end.output, error: undefined };
    case 'failed':
      return afterFailure(record, end, wallMs, random);
    case 'aborted':
    case 'lost': {
      if (!isIdempotent(record)) return interrupted(`${end.why}, and the method is not idempotent`, wallMs);
      const losses = record.losses + Number(end.type === 'lost');
      if (losses < LOSSES_MAX) return { state: 'waiting', losses };
      return interrupted(`${LOSSES_MAX} attempts were lost, the last because ${end.why}`, wallMs);
    }
    case 'declined':
      return { state: 'delayed', atMs: wallMs + Math.min(DECLINED_MS * 2 ** declines, DECLINED_MS_MAX) };
    default:
      return { state: 'waiting' };
  }
}

export function interrupted(why: string, wallMs: number): Partial<JobRecord> {
  return { state: 'interrupted', atMs: wallMs, error: errorOf('JOB_INTERRUPTED', why) };
}

export function errorOf(reason: RpcReason, message: string, maybeExecuted = true): JobError {
  return { code: REASONS[reason].code, reason, message, maybeExecuted };
}

function isIdempotent({ claim }: JobRecord): boolean {
  return claim?.[3] === true;
}

function afterFailure(
  record: JobRecord,
  { error, retryable, retryAfterMs }: Extract<AttemptReport, { type: 'failed' }>,
  wallMs: number,
  random: number,
): Partial<JobRecord> {
  const { attempts = 3, backoffMs = 1_000 } = record.policy;
  const failures = record.failures + 1;
  // `maybeExecuted` does not count, because the error may come from a call that the handler made.
  const isSafe = isIdempotent(record);
  if (!retryable || !isSafe || failures >= attempts) {
    return { state: !isSafe && error.reason === 'DEADLINE' ? 'interrupted' : 'failed', atMs: wallMs, failures, error };
  }
  const pauseMs = Math.min(backoffMs * 2 ** record.failures, Math.max(backoffMs, BACKOFF_MS_MAX)) * (1 + random / 4);
  return { state: 'delayed', atMs: wallMs + Math.ceil(retryAfterMs ?? pauseMs), failures, error };
}

/** A job that crashes its worker must not take down one worker after another forever. */
const LOSSES_MAX = 5;
const DECLINED_MS = 50;
const DECLINED_MS_MAX = 5_000;
const BACKOFF_MS_MAX = 3_600_000;
