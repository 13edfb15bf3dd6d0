/**
 * What a client that may call a method may see of its jobs, and do with them. A job gives no client what its direct call
 * would be refused, so the permissions that the handler has checked also protect the job.
 */
import { isPublicReason, loggedFailureOf, Tally } from '../../base/index.js';
import { type CallPeer, USER_HEADER } from '../../rpc/index.js';
import { type JobRef, toSubmitter } from '../protocol/messages.js';
import { ADMINISTER, UNLISTED_PERMISSIONS } from '../protocol/permissions.js';
import { type JobAttempt, type JobError, type JobState, type JobStatus, withoutInput } from '../protocol/status.js';
import { type JobRecord, nameOf, submitterOf } from './record.js';

type ProtectedJob = Pick<JobRecord, 'submitter' | 'permissions'>;

/** Whether the peer has submitted the job, or is an administrator. */
export function mayInvestigate(record: ProtectedJob, peer: CallPeer): boolean {
  return submitterOf(record) === nameOf(peer) || peer.may(ADMINISTER);
}

/** A permission that the job's handler has checked, and that the peer lacks. */
export function missingPermission(record: ProtectedJob, peer: CallPeer): string | undefined {
  const { permissions } = record;
  if (permissions === undefined || peer.may(ADMINISTER)) return undefined;
  if (permissions.includes(UNLISTED_PERMISSIONS)) return mayInvestigate(record, peer) ? undefined : ADMINISTER;
  return permissions.find((permission) => !peer.may(permission));
}

/** The changes that start an ended job again. Another client's request must not borrow the submitter's permissions. */
export function restartedBy(peer: CallPeer, record: JobRecord, atMs: number, isByParent = false): Partial<JobRecord> {
  const restart = { atMs, isByParent, by: mayInvestigate(record, peer) ? undefined : toSubmitter(peer) };
  return { state: 'waiting', atMs, failures: 0, losses: 0, workerLosses: 0, trial: undefined, restart };
}

/** The status for a request that names the job, and whose peer may read it. */
export function statusFor(peer: CallPeer, job: IndexedJob, record: JobRecord): JobStatus {
  const error = errorFor(peer, record, undefined);
  return statusOf(job, record, error === undefined || mayInvestigate(record, peer) ? error : withoutInput(error));
}

/**
 * The status for a list. It omits the error's details, which may be large.
 *
 * @param missing a permission that the peer lacks for reading the job
 * @param quotesInput whether it includes the reason for which a schema has rejected the input
 */
export function summaryFor(
  peer: CallPeer,
  job: IndexedJob,
  record: JobRecord,
  missing: string | undefined,
  quotesInput: boolean,
): JobStatus {
  const error = errorFor(peer, record, missing);
  return statusOf(job, record, error && { ...(quotesInput ? error : withoutInput(error)), details: undefined });
}

export function attemptsFor(peer: CallPeer, record: JobRecord): JobAttempt[] | undefined {
  if (!mayInvestigate(record, peer)) return undefined;
  return record.attempts.map(({ startedAtMs, endedAtMs, worker, outcome, error }) => {
    const publicError = error && {
      code: error.code,
      reason: error.reason,
      message: error.message,
      ...loggedFailureOf(error),
    };
    return { startedAtMs, endedAtMs, worker, outcome, error: peer.may(ADMINISTER) ? error : publicError };
  });
}

/**
 * Predicts what the handler of a method will check for a job that has not run yet: the permissions that it has checked for
 * every kept success of the same submitter.
 */
export class UsualPermissions {
  private readonly successes = new Tally();
  /** By submitter: the number of its successes with each permission. */
  private readonly checks = new Map<string, Tally>();

  /** Counts a succeeded job that is added (1) or removed (-1). */
  count(record: JobRecord, by: 1 | -1): void {
    const submitter = submitterOf(record);
    this.successes.add(submitter, by);
    if (record.permissions !== undefined) {
      const checks = this.checks.get(submitter) ?? new Tally();
      for (const permission of record.permissions) checks.add(permission, by);
      this.checks.set(submitter, checks);
    }
    if (by === -1 && this.successes.of(submitter) === 0) this.checks.delete(submitter);
  }

  /** Like {@link missingPermission}, for a peer that wants to change the job. */
  missingForChange(record: ProtectedJob, peer: CallPeer): string | undefined {
    if (mayInvestigate(record, peer)) return undefined;
    return missingPermission({ ...record, permissions: record.permissions ?? this.of(submitterOf(record)) }, peer);
  }

  private of(submitter: string): string[] {
    const successes = this.successes.of(submitter);
    const usual: string[] = [];
    for (const [permission, count] of this.checks.get(submitter)?.entries() ?? []) {
      if (count === successes) usual.push(permission);
    }
    return usual;
  }
}

/** The state is that of the index, which is ahead of the record when a delayed job becomes due. */
interface IndexedJob extends JobRef {
  readonly state: JobState;
}

function errorFor(peer: CallPeer, record: JobRecord, missing: string | undefined): JobError | undefined {
  // The error that a handler throws deliberately is stored without a cause.
  const error = record.error?.cause === undefined ? record.error : asInternal(record.error);
  if (error === undefined || peer.may(ADMINISTER)) return error;
  if (missing === undefined) return error.cause === undefined ? error : { ...error, cause: undefined };
  const { code, reason, maybeExecuted } = error;
  return asInternal({ code, reason, message: `reading this error needs the permission ${missing}`, maybeExecuted });
}

function asInternal(error: JobError): JobError {
  return isPublicReason(error.reason) ? { ...error, isInternal: true } : error;
}

function statusOf({ method, id, state }: IndexedJob, record: JobRecord, error: JobError | undefined): JobStatus {
  const { sequence, submittedAtMs, atMs, policy, parent } = record;
  const status: JobStatus = {
    method,
    id,
    sequence,
    state,
    fairnessKey: policy.fairnessKey,
    priority: policy.priority ?? 'normal',
    submitter: submitterOf(record),
    user: record.headers?.[USER_HEADER],
    submittedAtMs,
    atMs,
    failedAttempts: record.failures,
    worker: state === 'running' ? record.claim?.worker : undefined,
    error,
  };
  return parent === undefined ? status : { ...status, parent: { method: parent.method, id: parent.id } };
}
